package admin

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/freeports"
	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
)

// The TAK server is the bridge of bob's node, which hands out a package like any other.
func TestATAKServerIsConnected(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	ports, err := freeports.Find("127.0.0.1", 4)
	rig.Must(t, err)
	for i, p := range []rig.Person{alice, bob} {
		rig.Must(t, p.Stop())
		rig.Must(t, p.Append(fmt.Sprintf("\n[atak]\nenabled = true\nlisten = \"127.0.0.1:%d\"\nlisten_https = \"127.0.0.1:%d\"\n", ports[2*i], ports[2*i+1])))
		rig.Must(t, p.Up(t.Context()))
		p.Login()
	}
	pkg := filepath.Join(t.TempDir(), "unit.zip")
	_, err = bob.CLI(t.Context(), scenario.UserPassword+"\n", "atak", "enroll", "bob", "--address", "127.0.0.1", "--to", pkg, "--password-file", "-")
	rig.Must(t, err)

	d := enter(alice, phone)
	d.open("networks", "#tak-connect")
	d.press("#tak-connect")
	d.Must(d.Choose("#tak-files", pkg))
	d.fill("#tak-name", "alice")
	d.fill("#tak-password", scenario.UserPassword)
	d.Judge("tak-server-form")
	d.finish("tak-server")
	wait.Until(t, "the server to forward an event", func() bool { // what it sends to a new connection does not count
		bob.Run("object", "put", "rally", "48.1,11.5")
		return strings.Contains(alice.Run("atak", "server"), ", connected")
	})
	d.Shows("#tak-state", "Connected")
	d.Judge("tak-server")
	d.press("#tak-disconnect")
	d.finish("confirm")
	alice.Until("no TAK server", "atak", "server")

	alice.Admin("policy", "set", "scouts", "--new", "--member", "bob", "--tak-gateway", "alice")
	alice.Run("send", "bob", "hello")
	s := bob.Phone()
	s.Tap(".row", "alice")
	s.Shows("#compose-gateway", "Not end-to-end encrypted")
	rig.Eval[bool](s, `(() => { const to = document.getElementById('gateway-to'); to.add(new Option('COMMAND', 'COMMAND', true, true)); return to.dispatchEvent(new Event('change')); })()`)
	chat := desk{Screen: s, at: bob}
	chat.fill("#compose", "bridge is open")
	chat.press(".composer .send")
	s.Shows(".bubble", "[COMMAND] bridge is open")
	s.Judge("tak-gateway-chat")
}
