// Package radios tests what the web app shows of packet radios and radio silence.
package radios

import (
	"crypto/rand"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/modems"
	"outrider/mesh/sim/air"
)

func TestMain(m *testing.M) { rig.Main(m) }

func TestRadioOnThePage(t *testing.T) {
	alice, bob := rig.Two(t)
	alice.Run("send", "bob", "radio check")
	bob.Until("radio check", "inbox", "list")
	rig.Must(t, bob.Stop())
	alice.Until("alone", "status")
	device := modems.NewAir(t, air.Config{}).Meshtastic(modems.MeshtasticConfig{})
	alice.Run("radio", "add", "meshtastic", device.TCP())
	s := alice.Phone()
	s.Must(s.OpenChat("bob"))

	alice.Run("silent", "--for", "6h")
	s.Shows("#silence", "Messages and alerts wait")
	content := make([]byte, 40_000)
	rand.Read(content)
	_, err := alice.CLI(alice.Ctx, string(content), "file", "send", "bob", "-", "--name", "overlay.bin")
	s.Must(err)
	s.Shows(".by-radio", "By radio this file takes about")
	s.Judge("radio-file")
	s.Tap(".by-radio button", "Send by radio")
	s.Shows(".by-radio", "Going by radio")

	alice.Run("send", "bob", "contact north", "--precedence", "flash")
	s.Tap(".sos", "")
	s.Tap("#sos-yes", "")
	s.Shows(".top", "it may not leave this node")
	rig.Eval[string](s, `location.hash = '#/status'`)
	s.Shows(".status", "Radio silence: it only receives")
	s.Shows(".status", "Urgent traffic")
	s.Judge("radio-status")

	alice.Run("silent", "--end")
	s.Lacks(".top", "Radio silence")
	device.Unplug()
	s.Shows(".status", "The radio is unplugged")
}
