//go:build field

package install_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"outrider/field-tests/install"
)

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

func bootCard(ctx context.Context, t *testing.T, image string, cable *os.File) card {
	defer cable.Close()
	c, dir := card{socket: socket{T: t, ctx: ctx}}, t.TempDir()
	output(t, dir, nil, "cp", image, "disk")
	var err error
	c.pc, err = install.BootCard(ctx, dir, cable)
	c.must(err)
	t.Cleanup(c.pc.PowerCut)
	return c
}

// connectPhone joins the hotspot that the card's label names, and fetches the node's CA.
func (c *card) connectPhone() {
	c.Helper()
	c.await("test -s /boot/firmware/outrider-setup.txt")
	c.Log(c.run("cat /boot/firmware/outrider-setup.txt"))
	c.address = strings.Fields(c.label("address"))[0]
	c.run(fmt.Sprintf("ssid=%q password=%q\n%s", c.label("Wi-Fi"), c.label("password"), joinHotspot))
	c.await(phone + "-o /tmp/ca.pem http://" + c.address + ":7481/outrider-ca.pem")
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
	ctx, cancel := context.WithTimeout(t.Context(), 3*limit)
	defer cancel()
	cable, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	image := filepath.Join(dir, "node.img")
	one := bootCard(ctx, t, image, os.NewFile(uintptr(cable[0]), "cable"))
	two := bootCard(ctx, t, image, os.NewFile(uintptr(cable[1]), "cable"))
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

	// The radio's driver is loaded only after the service has started.
	one.run("outrider radio add kiss /dev/ttyUSB0 --air-rate 1200; systemctl restart outrider")
	one.must(one.pc.PlugSerial())
	one.await("ls -l /proc/[0-9]*/fd | grep 'outrider outrider.*/dev/ttyUSB0'")
}
