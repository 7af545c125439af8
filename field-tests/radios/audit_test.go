package radios

import (
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/modems"
	"outrider/field-tests/scenario"
	"outrider/mesh/sim/air"
	"outrider/node/api/wire"
)

func TestAuditCommand(t *testing.T) {
	t.Parallel()
	r, channel := scenario.NewRig(t).Patient(patience), modems.NewAir(t, air.Config{})
	box, _ := r.Node("alone", "127.0.0.1")
	r.Found(box, "eagle", "alice")
	s := station{box, t, r, "alice"}
	r.Must(s.Up(r.Step()))
	router := channel.Meshtastic(modems.MeshtasticConfig{US: true, Factory: true, Settings: modems.Settings{"device.role": 2}})
	s.run("radio", "add", "meshtastic", router.TCP())
	s.until("DISCLOSURE: channel.0.position_precision is 13", "radio", "list")
	s.says("906.875 MHz (slot 20 of 104)", "radio", "list")
	s.says("its position to anybody", "status")
	s.says("cannot be used: device.rebroadcast_mode", "doctor")

	preview := s.output("radio", "audit", "meshtastic")
	if !strings.Contains(preview, "--fix sets it to NONE") || !strings.Contains(preview, "exit status 10") {
		t.Errorf("preview = %s\nwant the safe value and exit status 10", preview)
	}
	s.says("no radio of that name", "radio", "audit", "mesh")
	s.says("lists no setting", "radio", "audit", "meshtastic", "--fix", "--keep", "bluetoth")

	var result wire.RadioAudit
	s.decode(&result, "radio", "audit", "meshtastic", "--fix", "--keep", "bluetooth.enabled,channel.0.psk")
	if want := []string{"device.rebroadcast_mode", "channel.0.position_precision", "device.role"}; !slices.Equal(result.Changed, want) {
		t.Errorf("changed %q, want %q", result.Changed, want)
	}
	if got := result.Radio; got.State != "ready" || got.Warning != "radio_discloses" {
		t.Errorf("state %q with warning %q, want ready with radio_discloses", got.State, got.Warning)
	}
}
