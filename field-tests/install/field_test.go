//go:build field

package install_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"outrider/field-tests/install"
)

// These words occur nowhere in the image, so a card can be searched for them.
const (
	networkName       = "kestrelnet"
	routerPassword    = `zqrouterzq "pass\word`
	storagePassphrase = "seven herons cross the weir 4417"
)

// A field has three cards without a router. Alice's and Bob's have a cable, which is pulled.
type field struct {
	*testing.T
	air               *install.Air
	alice, bob, carol *card
}

// threeCards tells one story. It goes on after a part has failed, since it takes long, but not without the setup.
func threeCards(t *testing.T, dir string) {
	ctx, cancel := context.WithTimeout(t.Context(), 9*limit)
	defer cancel()
	image, air := filepath.Join(dir, "node.img"), new(install.Air)
	blank := func(number int, user string) *card { return newCard(ctx, t, install.X86, image, air, number, user) }
	f := field{t, air, blank(1, "alicezq"), blank(2, "bobzq"), blank(3, "carolzq")}
	for _, part := range []struct {
		name string
		play func(field)
	}{
		{"first start", field.start}, {"setup", field.setUp}, {"coming into range", field.comeIntoRange}, {"silence", field.keepSilence},
		{"cable", field.useCable}, {"existing Wi-Fi", field.joinRouter}, {"without the founder", field.loseTheFounder}, {"power cut", field.cutPower},
		{"802.11s", field.addMeshAdapters}, {"erase", field.erase},
		{"connectivity check", func(f field) { f.alice.checkConnectivity() }}, {"equipment", func(f field) { f.alice.useEquipment() }},
	} {
		passed := t.Run(part.name, func(t *testing.T) {
			f.T = t
			for _, c := range f.all() {
				c.T = t
			}
			part.play(f)
		})
		if !passed && f.carol.node == "" {
			return
		}
	}
}

func (f field) all() []*card { return []*card{f.alice, f.bob, f.carol} }

func (f field) setRange(a, b *card, inRange bool) { f.air.SetRange(a.number, b.number, inRange) }

func (f field) start() {
	cable, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	f.alice.must(err)
	f.alice.cable, f.bob.cable = os.NewFile(uintptr(cable[0]), "cable"), os.NewFile(uintptr(cable[1]), "cable")
	powerOn(f.all()...)
	f.setCable(false)
	seen := map[string]bool{}
	for _, c := range f.all() {
		c.readLabel()
		c.connectPhone()
		c.fetchCA()
		for _, value := range []string{c.code, c.wifiPassword, c.run("cat /etc/machine-id"), c.run("cat /srv/ca.pem")} {
			if seen[value] {
				f.Errorf("two cards have %q, want a value for each", value)
			}
			seen[value] = true
		}
	}
	if got := f.alice.run("systemctl is-enabled outrider-archive || true"); got != "disabled" {
		f.Errorf("the archivers after a first boot are %s, want disabled", got)
	}
}

func (f field) setCable(plugged bool) {
	f.alice.must(f.alice.pc.SetCable(plugged))
	f.bob.must(f.bob.pc.SetCable(plugged))
}

func (f field) admin(command string) string {
	f.Helper()
	return f.alice.run("echo " + adminPassword + " | outrider --json " + command + " --admin-password-file -")
}

// setUp leaves a chain with Alice in the middle. Only Carol's card gets a storage passphrase.
func (f field) setUp() {
	f.setRange(f.bob, f.carol, false)
	f.alice.foundNetwork()
	for c, passphrase := range map[*card]string{f.bob: "", f.carol: storagePassphrase} {
		var invitation struct{ Link, Password string }
		f.alice.must(json.Unmarshal([]byte(f.admin("user add "+c.user)), &invitation))
		c.setUp(fmt.Sprintf(`"action":"join","link":%q,"link_password":%q,"storage_passphrase":%q`, invitation.Link, invitation.Password, passphrase))
	}
	f.admin("policy set leaders --new --member " + f.bob.user + " --may-operate on --may-erase on")
	f.bob.logIn()
	f.carol.logIn()
	f.bob.flash(f.carol, "from a blank card")
	for _, c := range f.all() {
		if got := c.run(`iw dev | sed -nE 's/^\s+(type \w+|channel [0-9]+).*/\1/p' | sort | uniq -c | tr -s ' \n' ' '`); !piModes[got] {
			f.Errorf("%s's radio has %q, want what a Raspberry Pi can", c.user, got)
		}
	}
}

// piModes are one hotspot and one station, idle or on the same channel.
var piModes = map[string]bool{"1 channel 6 1 type AP 1 type managed": true, "2 channel 6 1 type AP 1 type managed": true}

// timed logs how long a FLASH takes from a change on. Emulation and polling add seconds to it.
func (f field) timed(what string, change func(), from, to *card) {
	f.Helper()
	began := time.Now()
	change()
	from.flash(to, what)
	f.Logf("a FLASH arrives %v after %s", time.Since(began).Round(time.Second), what)
}

func (f field) comeIntoRange() {
	f.setRange(f.alice, f.carol, false)
	f.carol.await("grep searching /run/outrider-wifi/status")
	f.timed("coming into range", func() { f.setRange(f.alice, f.carol, true) }, f.alice, f.carol)
}

func (f field) keepSilence() {
	bob := f.bob
	bob.await(bob.curl("GET", "this-node", ""))
	bob.request("POST", "this-node/silence", `{"for_s":3600}`, nil)
	if state := bob.wifi(); state.Links != "silent" || state.Parent != "" {
		f.Errorf("once the silence is confirmed, the links are %+v, want none", state)
	}
	bob.request("POST", "messages", fmt.Sprintf(`{"to":%q,"text":"written in silence","precedence":"flash"}`, f.alice.user), nil)
	bob.await("test $(iw dev wlap0 station dump | grep -c ^Station) = 1") // the phone

	bob.run(bob.curl("POST", "this-node/silence", `{"for_s":60,"own_link":true,"wifi_off":true}`) + " --max-time 20 >/dev/null 2>&1 &")
	bob.await("nmcli radio wifi | grep disabled && ! iw dev wlap0 info | grep ssid")
	before := f.air.Frames(bob.number)
	bob.run("sleep 6") // longer than any interval between scans
	if sent := f.air.Frames(bob.number) - before; sent > 0 {
		f.Errorf("with Wi-Fi off the node has sent %d frames, want 0", sent)
	}
	if got := f.alice.run(f.alice.curl("GET", "conversations", "")); strings.Contains(got, "in silence") {
		f.Error("a message has left a silent node")
	}
	// The phone's radio is on the card's kernel, and was switched off with the others.
	bob.await("nmcli radio wifi | grep enabled && ip -n phone link set radio up && " + bob.curl("DELETE", "this-node/silence", ""))
	f.alice.awaitText("written in silence")
}

// useCable also begins a trial that nobody keeps.
func (f field) useCable() {
	f.setRange(f.alice, f.bob, false)
	f.timed("plugging a cable in", func() { f.setCable(true) }, f.bob, f.alice)
	var port string
	for _, c := range []*card{f.alice, f.bob} {
		port = c.wifi().Ports[0].Name
		c.request("POST", "this-node/wifi", withPassword(fmt.Sprintf(`"port":%q,"address":"192.168.7.%d 255.255.255.0"`, port, c.number)), nil)
	}
	f.bob.request("PUT", "this-node/wifi/trial", "", nil)
	f.bob.await("busybox ping -c 1 -W 2 192.168.7.1")
	f.setRange(f.alice, f.bob, true)
	f.setCable(false)
}

// router runs an access point with DHCP on channel 1, in the namespace "router".
const router = `printf 'network={\nssid="garrison"\npsk="%s"\nmode=2\nfrequency=2412\nkey_mgmt=WPA-PSK\nproto=RSN\npairwise=CCMP\n}\n' "$password" >/tmp/router
ip netns exec router wpa_supplicant -B -i radio -c /tmp/router
ip -n router address add 192.168.50.1/24 dev radio
printf 'start 192.168.50.20\nend 192.168.50.29\ninterface radio\nlease_file /dev/null\noption subnet 255.255.255.0\n' >/tmp/dhcp
ip netns exec router busybox udhcpd /tmp/dhcp`

// joinRouter moves Bob's hotspot to the router's channel, and back when the router is gone.
func (f field) joinRouter() {
	bob := f.bob
	f.carol.radioInNamespace("router")
	f.carol.run("password='" + routerPassword + "'\n" + router)
	f.setRange(bob, f.carol, true)
	bob.run(bob.curl("POST", "this-node/wifi", withPassword(fmt.Sprintf(`"network":"garrison","passphrase":%q`, routerPassword))) + " >/dev/null 2>&1 &")
	bob.await("grep '\"joined\":\"192.168.50' /run/outrider-wifi/status && iw dev wlap0 info | grep 'channel 1 '")
	bob.await(bob.curl("PUT", "this-node/wifi/trial", ""))
	f.setRange(bob, f.carol, false)
	bob.flash(f.alice, "after leaving the garrison")

	f.alice.await("! grep -E 'undo_in_s|fixed' /run/outrider-wifi/status && ! nmcli --terse connection | grep outrider-port")
	f.carol.run("kill $(ip netns pids router)")
}

func (f field) loseTheFounder() {
	f.carol.flash(f.bob, "through the founder")
	f.setRange(f.bob, f.carol, true) // they are in one tree, so they keep their links
	f.timed("losing the node between", f.alice.powerCut, f.bob, f.carol)

	f.carol.run("nmcli connection down outrider-hotspot")
	f.carol.await(f.carol.curl("GET", "conversations", ""))
}

func (f field) cutPower() {
	f.carol.request("POST", "messages", fmt.Sprintf(`{"to":%q,"text":"for the absent founder"}`, f.alice.user), nil)
	for _, c := range f.all() {
		c.powerCut()
		c.cable.Close()
		c.cable = nil
	}
	powerOn(f.all()...)
	for _, c := range f.all() {
		c.connectPhone()
		c.run(fmt.Sprint("date -s @", time.Now().Add(shelfTime).Unix())) // the phone shares the card's clock
	}
	f.carol.token = ""
	f.carol.await(f.carol.curl("POST", "storage/unlock", fmt.Sprintf(`{"passphrase":%q}`, storagePassphrase)))
	for _, c := range f.all() {
		c.logIn()
	}
	f.alice.awaitText("for the absent founder")
	f.alice.flash(f.bob, "after the power cut")
}

// addMeshAdapters leaves Bob out, whose second adapter would wait for the router.
func (f field) addMeshAdapters() {
	defer f.carol.powerCut()
	for _, c := range []*card{f.alice, f.carol} {
		_, err := f.air.AddRadio(c.number, true)
		c.must(err)
	}
	f.alice.await("ip -4 -brief address show wlmesh0 | grep -oE '10\\.63\\.[0-9.]+'")
	address := f.alice.run("cat /tmp/said")
	f.carol.await("busybox ping -c 1 -W 2 " + address + " && iw dev wlmesh0 station dump | grep -E 'MFP:\\s+yes'")
}

// erase searches a disk that ignores discards, so only the encryption and the overwriting count.
func (f field) erase() {
	bob := f.bob
	secrets := map[string][]byte{"the phone's address": []byte("02:00:00:02:01:00"), "a neighbour's id": []byte(f.alice.node[:8])}
	for _, word := range []string{networkName, f.alice.user, bob.user, routerPassword[:10], bob.node[:16]} {
		secrets[word] = []byte(word)
	}
	for name, from := range map[string]string{"the node's key": "-j6 -N32 state", "the storage key": "storage-key"} {
		var err error
		secrets[name], err = hex.DecodeString(bob.run("cd /var/lib/outrider/encrypted; od -An -v -tx1 " + from + " | tr -d ' \\n'"))
		bob.must(err)
	}
	var confirmation json.RawMessage
	bob.request("POST", "erase/prepare", fmt.Sprintf(`{"password":%q}`, userPassword), &confirmation)
	bob.request("POST", "erase", string(confirmation), nil)

	former := *bob
	bob.token = ""
	bob.readLabel()
	bob.fetchCA()
	bob.await(bob.curl("POST", "setup/check", fmt.Sprintf(`{"code":%q}`, bob.code)))
	if bob.wifiPassword != former.wifiPassword || bob.code == former.code {
		f.Error("the erased node must keep its hotspot, and have a new device code")
	}
	bob.run("sync")
	bob.powerCut()
	disk, err := os.ReadFile(filepath.Join(bob.dir, "disk"))
	bob.must(err)
	if !bytes.Contains(disk, []byte(bob.wifiPassword)) {
		f.Error("the hotspot's password is not found, so the search shows nothing")
	}
	for name, secret := range secrets {
		if n := bytes.Count(disk, secret); n > 0 {
			f.Errorf("the erased card holds %s %d times, want 0", name, n)
		}
	}
}
