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

	"golang.org/x/sys/unix"

	"outrider/field-tests/install"
)

// shelfTime is how long after the making of the image its cards are set up.
const shelfTime = 200 * 24 * time.Hour

// A card is a PC that has booted a copy of the image.
type card struct {
	socket
	address string // on its hotspot
}

// await polls slowly, because each process is costly under emulation.
func (c card) await(script string) {
	c.Helper()
	c.run("for n in $(seq 120); do if { " + script + "; } >/tmp/said 2>&1; then exit; fi; sleep 5; done\n" +
		"cat /tmp/said /boot/firmware/*.txt || true; ip address; journalctl -n 80; false")
}

// label returns the text after a heading in the file that the node writes to its boot partition.
func (c card) label(heading string) string {
	c.Helper()
	return c.run("sed -n 's/^" + heading + " *//p' /boot/firmware/outrider-setup.txt | grep .")
}

// joinHotspot moves the second Wi-Fi adapter to a network namespace, which plays a phone.
const joinHotspot = `for path in /sys/class/net/wlan*; do iw dev ${path##*/} info | grep -q 'type AP' || wlan=${path##*/}; done
nmcli device set $wlan managed no
ip netns add phone
iw phy $(cat /sys/class/net/$wlan/phy80211/name) set netns name phone
wpa_passphrase "$ssid" "$password" >/tmp/wifi
ip netns exec phone wpa_supplicant -B -i $wlan -c /tmp/wifi
printf '#!/bin/sh\n[ $1 != bound ] || ip address add $ip/$mask dev $interface\n' >/tmp/lease
chmod +x /tmp/lease
touch /tmp/ca.pem
ip netns exec phone busybox udhcpc -i $wlan -n -q -t 60 -s /tmp/lease`

const phone = "ip netns exec phone curl -sS --fail-with-body --cacert /tmp/ca.pem -H 'X-Outrider: 1' "

// bootCards boots two copies of the image at once, with a cable between them.
func bootCards(ctx context.Context, t *testing.T, image string) (one, two card) {
	cable, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	booted := make(chan error, len(cable))
	for i, c := range []*card{&one, &two} {
		dir := t.TempDir()
		c.socket = socket{T: t, ctx: ctx, image: filepath.Join(dir, "drive")}
		output(t, dir, nil, "cp", image, "disk")
		go func() {
			end := os.NewFile(uintptr(cable[i]), "cable")
			defer end.Close()
			pc, err := install.BootCard(ctx, dir, end)
			if err == nil {
				c.pc = pc
				t.Cleanup(pc.PowerCut)
			}
			booted <- err
		}()
	}
	if err := errors.Join(<-booted, <-booted); err != nil {
		t.Fatal(err)
	}
	return one, two
}

// connectPhone joins the hotspot that the card's label names, and fetches the node's CA.
func (c *card) connectPhone() {
	c.Helper()
	c.await("grep ^address /boot/firmware/outrider-setup.txt")
	c.Log(c.run("cat /boot/firmware/outrider-setup.txt"))
	c.address = strings.Fields(c.label("address"))[0]
	c.run(fmt.Sprintf("ssid=%q password=%q\n%s", c.label("Wi-Fi"), c.label("password"), joinHotspot))
	c.await(phone + "-o /tmp/ca.pem http://" + c.address + ":7481/outrider-ca.pem")
}

// checkConnectivity asks what Android asks before it stays on a Wi-Fi network.
func (c card) checkConnectivity() {
	c.Helper()
	const host = "connectivitycheck.gstatic.com"
	c.await(fmt.Sprintf("ip netns exec phone busybox nslookup -type=a %s %s | grep -x 'Address: %[2]s'", host, c.address))
	if got := c.run(phone + "-w '%{http_code}' -H 'Host: " + host + "' http://" + c.address + "/generate_204"); got != "204" {
		c.Errorf("connectivity check = %q, want 204", got)
	}
}

// setClock checks that the card has started at its image's date, and then gives it the phone's time.
func (c card) setClock(now time.Time) {
	c.Helper()
	c.run(fmt.Sprintf("date; test $(date +%%s) -ge %d", time.Now().Add(-24*time.Hour).Unix()))
	c.run(fmt.Sprintf(`%s --json '{"code":%q,"now":%q}' https://%s:7443/v1/setup/clock`, phone, c.label("Device code:"), now.Format(time.RFC3339), c.address))
	c.run(fmt.Sprintf("date; test $(date +%%s) -ge %d", now.Unix()))
}

// setUp posts a plan from the phone, and returns the node's id.
func (c card) setUp(fields string) string {
	c.Helper()
	answer := c.run(fmt.Sprintf(`%s --json '{"code":%q,"password":%q,%s}' https://%s:7443/v1/setup`, phone, c.label("Device code:"), userPassword, fields, c.address))
	var result struct{ Node string }
	c.must(json.Unmarshal([]byte(answer), &result))
	c.await("systemctl is-active outrider")
	return result.Node
}

// twoCards boots two copies of the image, with a cable between them and no DHCP server. Each is
// set up over its hotspot, and one sends the other a message.
func twoCards(t *testing.T, dir string) {
	ctx, cancel := context.WithTimeout(t.Context(), 6*limit)
	defer cancel()
	one, two := bootCards(ctx, t, filepath.Join(dir, "node.img"))
	one.connectPhone()
	two.connectPhone()
	differ := func(what, a, b string) {
		if a == b {
			t.Errorf("%s: got %q on both cards, want two values", what, a)
		}
	}
	for _, file := range []string{"/etc/machine-id", "/tmp/ca.pem"} {
		differ(file, one.run("cat "+file), two.run("cat "+file))
	}
	for _, heading := range []string{"Device code:", "password"} {
		differ(heading, one.label(heading), two.label(heading))
	}
	if got := one.run("systemctl is-enabled outrider-archive || true"); got != "disabled" {
		t.Errorf("the archivers after a first boot are %s, want disabled", got)
	}

	one.setClock(time.Now().Add(shelfTime))
	two.setClock(time.Now().Add(shelfTime))
	first := one.setUp(fmt.Sprintf(`"action":"create","network":"eagle","name":"alice","admin_password":%q`, adminPassword))
	var invitation struct{ Link, Password string }
	one.must(json.Unmarshal([]byte(one.run("echo "+adminPassword+" | outrider --json user add bob --admin-password-file -")), &invitation))
	differ("node id", first, two.setUp(fmt.Sprintf(`"action":"join","link":%q,"link_password":%q`, invitation.Link, invitation.Password)))
	t.Log("both cards are set up")
	const login = "echo " + userPassword + " | outrider login --password-file - "
	one.await(login + "alice")
	two.await(login + "bob")
	two.await("outrider send alice 'from a blank card'")
	one.await("outrider inbox list | grep 'from a blank card'")
	t.Log("the first message has arrived")

	one.checkConnectivity()
	one.useEquipment()
}

// useEquipment makes the requests of the screen This node that need a device or the root helper.
func (c card) useEquipment() {
	var session struct{ Token string }
	api := " https://" + c.address + ":7443/v1/"
	c.must(json.Unmarshal([]byte(c.run(fmt.Sprintf(`%s --json '{"user":"alice","password":%q}' %ssession`, phone, userPassword, api))), &session))
	request := phone + "-H 'Authorization: Bearer " + session.Token + "'" + api + "this-node"

	// The serial driver is loaded only now, after the service has started.
	c.must(c.pc.PlugSerial())
	c.await(request + " | grep -E 'ttyUSB0|usb-QEMU'")
	var state struct{ Ports []string }
	c.must(json.Unmarshal([]byte(c.run(request)), &state))
	c.run(fmt.Sprintf(`%s/radios --json '{"kind":"rnode","region":"eu868","port":%q}'`, request, state.Ports[0]))
	c.await("ls -l /proc/[0-9]*/fd | grep /dev/ttyUSB0")

	later := time.Now().Add(shelfTime + 20*time.Minute).UTC()
	c.run(fmt.Sprintf(`%s/clock --json '{"now":%q,"password":%q}'`, request, later.Format(time.RFC3339), userPassword))
	c.run(fmt.Sprintf("date; test $(date +%%s) -ge %d", later.Unix()))

	shell(c.T, filepath.Dir(c.image), "truncate -s 128M drive; mformat -F -i drive ::")
	c.must(c.pc.Plug(c.image))
	c.await(request + "/drives | grep sda")
	c.run(request + "/drives/sda/sync -X POST")
	if got := shell(c.T, filepath.Dir(c.image), "mdir -b -i drive ::outrider-carry"); got == "" {
		c.Error("got an empty folder on the drive, want the node's files")
	}

	// A new name disconnects the phone, so the response may not arrive.
	c.run(fmt.Sprintf(`%s/hotspot --json '{"on":true,"ssid":"truck 7","password":%q}' >/tmp/renamed 2>&1 &`, request, userPassword))
	c.await("cat /tmp/renamed; iw dev | grep 'ssid truck 7' && grep -rl 'truck 7' /var/lib/outrider")
}
