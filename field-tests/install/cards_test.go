//go:build field

package install_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/install"
	"outrider/node/api/wire"
)

// shelfTime is how long after the making of the image its cards are set up.
const shelfTime = 200 * 24 * time.Hour

// A card is a PC that has booted a copy of the image, with a phone on its hotspot.
type card struct {
	socket
	board  install.Board
	air    *install.Air
	number int
	dir    string
	cable  *os.File // nil without an Ethernet port

	user                string
	ssid, wifiPassword  string
	address, code, node string // of the hotspot; the device code; the node's id
	token               string
}

func newCard(ctx context.Context, t *testing.T, board install.Board, image string, air *install.Air, number int, user string) *card {
	dir := t.TempDir()
	output(t, dir, nil, "cp", "--sparse=always", image, "disk")
	c := &card{socket: socket{T: t, ctx: ctx, image: filepath.Join(dir, "drive")}, board: board, air: air, number: number, dir: dir, user: user}
	t.Cleanup(c.powerCut)
	return c
}

// powerOn boots cards side by side.
func powerOn(cards ...*card) {
	booted := make(chan error, len(cards))
	for _, c := range cards {
		go func() {
			var err error
			c.pc, err = install.BootCard(c.ctx, c.board, c.dir, c.air, c.number, c.cable)
			booted <- err
		}()
	}
	var failed error
	for range cards {
		failed = errors.Join(failed, <-booted)
	}
	cards[0].must(failed)
}

func (c *card) powerCut() {
	if c.pc != nil {
		c.pc.PowerCut()
	}
	c.pc = nil
}

// await polls slowly, because each process is costly under emulation.
func (c *card) await(script string) {
	c.Helper()
	c.run("for n in $(seq 75); do if { " + script + "; } >/tmp/said 2>&1; then exit; fi; sleep 2; done\n" +
		"cat /tmp/said /run/outrider-wifi/status /boot/firmware/*.txt || true; ip -brief address; iw dev; journalctl -n 60; false")
}

// label returns the text after a heading in the file that the node writes to its boot partition.
func (c *card) label(heading string) string {
	c.Helper()
	return c.run("sed -n 's/^" + heading + " *//p' /boot/firmware/outrider-setup.txt | grep .")
}

func (c *card) readLabel() {
	c.Helper()
	c.run("for n in $(seq 200); do ! grep -qs ^address /boot/firmware/outrider-setup.txt || break; sleep 3; done") // a first boot is slow
	c.await("grep ^address /boot/firmware/outrider-setup.txt")
	c.address, c.code = strings.Fields(c.label("address"))[0], c.label("Device code:")
	c.ssid, c.wifiPassword = c.label("Wi-Fi"), c.label("password")
}

// radioInNamespace plugs in a radio that the card's system does not see, and calls it "radio".
func (c *card) radioInNamespace(name string) {
	c.Helper()
	c.run("systemctl kill --signal STOP --kill-whom main outrider-wifi") // it would take the radio for the node's
	address, err := c.air.AddRadio(c.number, false)
	c.must(err)
	c.await("grep -l " + address + " /sys/class/ieee80211/*/macaddress")
	c.run(fmt.Sprintf(`phy=$(dirname $(cat /tmp/said)); wlan=$(ls $phy/device/net)
ip netns add %[1]s; iw phy ${phy##*/} set netns name %[1]s; ip -n %[1]s link set $wlan down name radio
systemctl kill --signal CONT --kill-whom main outrider-wifi`, name))
}

const phone = "ip netns exec phone curl -sS --fail-with-body --connect-timeout 10 --cacert /srv/ca.pem -H 'X-Outrider: 1' "

// connectPhone joins the card's hotspot from a network namespace.
func (c *card) connectPhone() {
	c.Helper()
	c.await("ip address | grep " + c.address)
	c.radioInNamespace("phone")
	c.run(fmt.Sprintf(`printf 'network={\nssid="%s"\npsk="%s"\nscan_freq=2412 2437\n}\n' >/tmp/wifi
ip netns exec phone wpa_supplicant -B -i radio -c /tmp/wifi
printf '#!/bin/sh\n[ $1 != bound ] || ip address add $ip/$mask dev $interface\n' >/tmp/lease
chmod +x /tmp/lease
ip netns exec phone busybox udhcpc -i radio -n -q -t 60 -s /tmp/lease`, c.ssid, c.wifiPassword))
}

func (c *card) fetchCA() {
	c.Helper()
	c.await("touch /srv/ca.pem; " + phone + "-o /srv/ca.pem http://" + c.address + ":7481/outrider-ca.pem && sync")
}

// curl returns the command with which the phone makes a request.
func (c *card) curl(method, path, body string) string {
	command := fmt.Sprintf("%s -X %s https://%s:7443/v1/%s", phone, method, c.address, path)
	if c.token != "" {
		command += " -H 'Authorization: Bearer " + c.token + "'"
	}
	if body != "" {
		command += " --json '" + body + "'"
	}
	return command
}

func (c *card) request(method, path, body string, answer any) {
	c.Helper()
	if text := c.run(c.curl(method, path, body)); answer != nil {
		c.must(json.Unmarshal([]byte(text), answer))
	}
}

// withPassword returns a JSON object of some fields and the user's password.
func withPassword(fields string) string {
	return fmt.Sprintf(`{%s,"password":%q}`, fields, userPassword)
}

// checkConnectivity asks what Android asks before it stays on a Wi-Fi network.
func (c *card) checkConnectivity() {
	c.Helper()
	const host = "connectivitycheck.gstatic.com"
	c.await(fmt.Sprintf("ip netns exec phone busybox nslookup -type=a %s %s | grep -x 'Address: %[2]s'", host, c.address))
	if got := c.run(phone + "-w '%{http_code}' -H 'Host: " + host + "' http://" + c.address + "/generate_204"); got != "204" {
		c.Errorf("connectivity check = %q, want 204", got)
	}
}

// setUp checks that the card has started at its image's date, gives it the phone's time, and posts a plan.
func (c *card) setUp(fields string) {
	c.Helper()
	now := time.Now().Add(shelfTime)
	c.run(fmt.Sprintf("date; test $(date +%%s) -ge %d", time.Now().Add(-24*time.Hour).Unix()))
	c.request("POST", "setup/clock", fmt.Sprintf(`{"code":%q,"now":%q}`, c.code, now.Format(time.RFC3339)), nil)
	c.run(fmt.Sprintf("date; test $(date +%%s) -ge %d", now.Unix()))
	var result struct{ Node string }
	c.request("POST", "setup", withPassword(fmt.Sprintf(`"code":%q,%s`, c.code, fields)), &result)
	c.node = result.Node
}

func (c *card) foundNetwork() {
	c.Helper()
	c.setUp(fmt.Sprintf(`"action":"create","network":%q,"name":%q,"admin_password":%q`, networkName, c.user, adminPassword))
	c.logIn()
}

// logIn waits for the node, and after a join for its first contact.
func (c *card) logIn() {
	c.Helper()
	c.token = ""
	c.await(c.curl("POST", "session", withPassword(`"user":"`+c.user+`"`)))
	var session struct{ Token string }
	c.must(json.Unmarshal([]byte(c.run("cat /tmp/said")), &session))
	c.token = session.Token
}

// flash sends a FLASH, and waits until the reader's phone shows it.
func (c *card) flash(to *card, text string) {
	c.Helper()
	c.await(c.curl("POST", "messages", fmt.Sprintf(`{"to":%q,"text":%q,"precedence":"flash"}`, to.user, text)))
	to.awaitText(text)
}

func (c *card) awaitText(text string) {
	c.Helper()
	c.await(c.curl("GET", "conversations", "") + " | grep '" + text + "'")
}

func (c *card) wifi() (state wire.NodeWiFi) {
	c.Helper()
	c.must(json.Unmarshal([]byte(c.run("cat /run/outrider-wifi/status")), &state))
	return state
}

// useEquipment makes the requests of the screen This node that need a device or the root helper.
func (c *card) useEquipment() {
	// The serial driver is loaded only now, after the service has started.
	c.must(c.pc.PlugSerial())
	c.await(c.curl("GET", "this-node", "") + " | grep -E 'ttyUSB0|usb-QEMU'")
	var state wire.ThisNode
	c.request("GET", "this-node", "", &state)
	c.request("POST", "this-node/radios", fmt.Sprintf(`{"kind":"rnode","region":"eu868","port":%q}`, state.Ports[0]), nil)
	c.await("ls -l /proc/[0-9]*/fd | grep /dev/ttyUSB0")

	later := time.Now().Add(shelfTime + 20*time.Minute).UTC()
	c.request("POST", "this-node/clock", withPassword(fmt.Sprintf(`"now":%q`, later.Format(time.RFC3339))), nil)
	c.run(fmt.Sprintf("date; test $(date +%%s) -ge %d", later.Unix()))

	shell(c.T, filepath.Dir(c.image), "truncate -s 128M drive; mformat -F -i drive ::")
	c.must(c.pc.Plug(c.image))
	c.await(c.curl("GET", "this-node/drives", "") + " | grep sda")
	c.request("POST", "this-node/drives/sda/sync", "", nil)
	if got := shell(c.T, filepath.Dir(c.image), "mdir -b -i drive ::outrider-carry"); got == "" {
		c.Error("got an empty folder on the drive, want the node's files")
	}

	// A new name disconnects the phone, so the response may not arrive.
	c.run(c.curl("POST", "this-node/hotspot", withPassword(`"on":true,"ssid":"truck 7"`)) + " >/tmp/renamed 2>&1 &")
	c.await("cat /tmp/renamed; iw dev | grep 'ssid truck 7' && grep -l 'truck 7' /var/lib/outrider/encrypted/wifi")
}
