package admin

import (
	"encoding/base64"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/home"
)

// fakeHelper answers the nodes that the test starts afterwards, in place of node/dist/host-helper.
func fakeHelper(t *testing.T) {
	answers := map[string]string{
		"drives\n\n\n":                      "0\nsda1 16000000000 COURIER\n",
		"sync\nsda1\n\n":                    "0\n" + `{"took":12,"gave":3,"complete":true}`,
		"hotspot-on\ntruck-8\nk3jd8sm2qp\n": "9\n" + `{"error":{"message":"no Wi-Fi interface is free"}}`,

		"wifi\n" + `{"change":{"port":"eth0","address":"192.168.1.20"},"trial":true}` + "\n\n": "9\n" + `{"error":{"message":"give a prefix length"}}`,
		"wifi\n" + `{"keep":true}` + "\n\n":                                                    "9\n" + `{"error":{"message":"undone already"}}`,
	}
	listener, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	rig.Must(t, err)
	t.Cleanup(func() { listener.Close() })
	t.Setenv("OUTRIDER_HOST_HELPER", listener.Addr().String())
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			request, _ := io.ReadAll(conn)
			_, _ = io.WriteString(conn, answers[string(request)])
			conn.Close()
		}
	}()
}

// showEquipment makes the page see what the test's machine lacks: Wi-Fi, serial ports and a wrong clock.
const showEquipment = `((real) => { window.fetch = async (url, how) => {
	const response = await real(url, how);
	if (url !== '/v1/this-node') return response;
	return Response.json({ ...await response.json(), own_links: ['wlan0'], storage: { encrypted: true, method: 'passphrase', request: 'AAAA' },
		wifi: { links: 'linked', parent: 'truck-6', signal_dbm: -61, children: 2, ports: [{ name: 'eth0', addresses: [] }], undo_in_s: window.trial }, ports: ['usb-Example_LoRa_Board_0001-if00-port0'],
		radios: [{ name: 'meshtastic', state: 'ready', neighbours: 4, port: 'ttyACM0' }], clock: { now: new Date(Date.now() - 200.5 * 864e5), state: 'unconfirmed' } });
}; return true; })(window.fetch)`

func TestThisNodeOnAPhone(t *testing.T) {
	fakeHelper(t)
	alice, bob := rig.Two(t)
	rig.Must(t, home.SaveWiFi(bob.Dir, home.WiFi{SSID: "truck-7", Password: "k3jd8sm2qp", Address: "10.42.0.1"}))
	d := enter(alice, phone)
	d.open("people", "#to-operators")
	d.press("#to-operators")
	d.Tap(".row", "bob")
	d.press(`#operates [value="none"]`)
	d.Judge("operator")
	d.press("#operator-submit")
	d.Shows("#preview", "bob may operate no node")
	d.finish("confirm")
	bob.Until("no node", "node", "operator", "list")
	p := desk{Screen: bob.Phone(), at: bob}
	p.open("/node", ".panel .error")
	p.Shows(".panel .error", "Only node operators")
	p.open("/more", "#more-watch")
	p.Lacks(".row", "This node")

	d.press("#operators-add-submit")
	d.Tap(".members .check", "bob")
	d.Judge("operators-add")
	d.press("#operators-submit")
	d.Shows("#preview", "bob may operate every node")
	d.Judge("operators-preview")
	d.finish("confirm")

	rig.Eval[bool](p.Screen, showEquipment)
	p.Tap(".row", "This node")
	p.Shows("#panel-clock", "200")
	p.Judge("node")
	operateSilence(p)
	operateEquipment(p)
	operateWiFiAndStorage(p)

	p.press("#panel-usb")
	p.Shows("#usb-drive", "COURIER")
	p.Judge("node-usb")
	p.press("#usb-sync")
	p.Shows("dialog", "drive: 12")
	p.Judge("node-usb-done")
	p.closeSheet()

	p.press("#panel-log")
	p.Shows("#log-lines", "radio silence changed")
	p.Judge("node-log")
	p.closeSheet()

	backup := downloadBackup(p)
	d.open("nodes", "#nodes-backup")
	d.press("#nodes-backup")
	d.Must(d.Choose("#backup-file", backup))
	d.fill("#again-password", scenario.AdminPassword)
	d.press("#again-submit")
	bob.Run("restore", "--check", backup, "--password-file", file(t, d.text("#backup-words")))
	d.Judge("node-backup-passphrase")
}

func TestConvertingOperatorsOnAPhone(t *testing.T) {
	alice, bob := rig.Two(t)
	alice.Admin("policy", "set", "node-operators", "--new", "--member", "alice", "--may-operate", "on")
	alice.Admin("policy", "set", "default", "--lockout-after", "5")
	d := enter(alice, phone)
	d.open("people/operators", "#convert-submit")
	d.Judge("operators-convertible")
	d.press("#convert-submit")
	d.Shows("#preview", "For alice, 5 wrong passwords lock an account")
	d.Judge("operators-convert")
	d.finish("confirm")
	d.Lacks("#convert-submit", "")
	d.Shows(".row", "Any node")
	bob.Until("any node\n", "node", "operator", "list")
}

func operateSilence(p desk) {
	p.press("#panel-silence")
	p.Shows("dialog .notice", "An SOS will wait")
	p.Shows("#silence-consequence", "You stay connected")
	p.Judge("node-silence")
	p.press("#silence-own")
	p.Shows("#silence-consequence", "All phones lose the node")
	p.Judge("node-silence-own")
	p.press("#silence-own", "#silence-begin")
	p.Shows("#panel-result", "Silent until")
	p.Judge("node-silent")
	has(p.TB, p.at.Run("--json", "silent"), `"for_s"`)
	p.press("#silence-end")
	p.Lacks("dialog", "")
	has(p.TB, p.at.Run("--json", "silent"), `"silences":[]`)
}

func operateEquipment(p desk) {
	p.press("#panel-clock")
	p.fill("#panel-password", "not the password")
	p.press("#clock-set")
	p.Shows("dialog .error", "The password is wrong")
	p.Judge("node-clock")
	p.closeSheet()

	p.press("#panel-radios")
	p.Shows("dialog .card", "Ready")
	p.Judge("node-radios")
	p.press("#radio-add", `#radio-kind [value="rnode"]`)
	p.Judge("node-radio-add")
	p.press(`#radio-region [value="eu868"]`, "#radio-save")
	p.Shows("dialog .error", "not plugged in")
	p.closeSheet()

	gpsd, err := net.Listen("tcp", "127.0.0.1:2947") // one that never has a fix
	p.Must(err)
	defer gpsd.Close()
	p.press("#panel-gps", `#gps-source [value="gpsd"]`)
	p.Judge("node-gps")
	p.press("#gps-save")
	p.Shows("#panel-gps", "Searching")
	has(p.TB, p.at.Run("config", "get", "position.source"), "gpsd://")

	p.press("#panel-hotspot")
	p.Shows("dialog .facts", "truck-7")
	p.Judge("node-hotspot")
	p.press("#hotspot-change")
	p.fill("#hotspot-name", "truck-8")
	p.fill("#panel-password", scenario.UserPassword)
	p.press("#hotspot-save")
	p.Shows("dialog .error", "No Wi-Fi interface is free")
	p.Judge("node-hotspot-change")
	p.closeSheet()
}

func operateWiFiAndStorage(p desk) {
	p.press("#panel-wifi")
	p.Shows("dialog .facts", "truck-6, -61 dBm")
	p.Judge("node-wifi")
	p.press("#wifi-port-0")
	p.fill("#wifi-address", "192.168.1.20")
	p.fill("#panel-password", scenario.UserPassword)
	p.press("#wifi-try")
	p.Shows("dialog .error", "Give a prefix length")
	p.Judge("node-wifi-port")
	p.closeSheet()

	rig.Eval[int](p.Screen, `window.trial = 170`)
	p.press("#panel-wifi")
	p.Shows("dialog .notice", "unless you keep it")
	p.Judge("node-wifi-trial")
	p.press("#wifi-keep")
	p.Shows("dialog .error", "Undone already")
	p.closeSheet()

	p.press("#panel-storage", "#storage-set")
	for id, text := range map[string]string{"current": "x", "passphrase": "maple orbit candle quilt", "again": "maple orbit candle quilt"} {
		p.fill("#storage-"+id, text)
	}
	p.fill("#panel-password", scenario.UserPassword)
	p.press("#storage-save")
	p.Shows("dialog .error", "not encrypted")
	p.Judge("node-storage")
	p.closeSheet()
}

// downloadBackup returns the path of the file.
func downloadBackup(p desk) string {
	p.press("#panel-backup")
	p.fill("#panel-password", scenario.UserPassword)
	p.Judge("node-backup")
	p.press("#backup-prepare")
	p.Shows("#backup-download", "")
	p.Judge("node-backup-ready")
	encoded := rig.Eval[string](p.Screen, `fetch(document.getElementById('backup-download').href).then((r) => r.arrayBuffer())
		.then((b) => btoa(Array.from(new Uint8Array(b), (c) => String.fromCharCode(c)).join('')))`)
	content, err := base64.StdEncoding.DecodeString(encoded)
	p.Must(err)
	return file(p.TB, string(content))
}

func TestPresetsAndRulesForAllGroups(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	has(t, alice.Admin("policy", "set", "convoy", "--member", "bob", "--location", "off", "--dry-run"), "bob may no longer share", "does not reach these groups: default")
	alice.Admin("policy", "set", "convoy", "--member", "bob", "--location", "off")
	has(t, alice.Admin("policy", "set", "--all-groups", "--password-length", "16"), "default, convoy")
	alice.Until("16 characters in group convoy", "policy", "list")
	alice.Until("16 characters in group default", "policy", "list")

	d := enter(alice, phone)
	d.open("groups", "#group-1")
	d.Judge("policy-groups")
	d.press("#group-0", "#preset-strict", "#preset-standard", "#preset-radio")
	d.Judge("policy-form")
	d.press("#section-features summary")
	d.Shows("#section-privacy summary", "1 set")
	d.Judge("policy-sections")
	d.press("#policy-submit")
	d.Shows("#preview", "This sets “Largest file” to 500kB.")
	d.Lacks("#preview", "guests")
	d.Shows("#not-reached", "convoy")
	d.Judge("policy-preview")
	d.press("#widen")
	d.Shows("#reached", "convoy")
	d.Shows("#preview", "For alice and bob, files have 500kB at most.")
	d.Judge("policy-preview-all")
	d.finish("confirm")
	bob.Until("500kB at most in group convoy", "policy", "list")
	alice.Until("500kB at most in group default", "policy", "list")

	d.open("groups/_all", ".mixed")
	d.Judge("policy-all")
	d.press("#policy-submit")
	d.Shows("#policy .error", "") // an option that differs is left alone until it is touched
	d.press("#switch-location", "#policy-submit")
	d.Shows("#preview", "alice may no longer share")
	d.finish("confirm")
	bob.Poll("positions off in both groups", func() (bool, error) {
		return strings.Count(bob.Run("--json", "policy", "list"), `"location":"off"`) == 2, nil
	})
}
