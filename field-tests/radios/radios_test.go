package radios

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"outrider/field-tests/modems"
	"outrider/field-tests/plainsearch"
	"outrider/field-tests/scenario"
	"outrider/mesh/sim/air"
	"outrider/node/api/wire"
)

func TestEveryKind(t *testing.T) {
	t.Parallel()
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			r, channel := scenario.NewRig(t).Patient(patience), modems.NewAir(t, air.Config{Seed: 1})
			a, b, w := pair(t, r)
			device := k.equip(channel, a, b, w)
			part(a, b, w)
			talk(a, b, "the ford is passable")
			a.until("up ("+k.name+")", "peers")

			device.Unplug()
			a.awaitRadio("the radio to be missed", func(r wire.Radio) bool { return !r.Up })
			_, err := a.API.SendLocation(r.Step(), b.user, scenario.StoryLat, scenario.StoryLon, scenario.StoryNote)
			r.Must(err)
			a.says(k.name+": down", "status")
			device.Plug()
			b.reads(scenario.StoryNote)
			noPlaintext(t, channel, plainsearch.Coordinates("position", scenario.StoryLat, scenario.StoryLon), "the ford is passable", scenario.StoryNote, a.user, b.user)
		})
	}
}

func TestCommands(t *testing.T) {
	t.Parallel()
	r, channel := scenario.NewRig(t), modems.NewAir(t, air.Config{})
	box, _ := r.Node("alone", "127.0.0.1")
	r.Found(box, "eagle", "alice")
	s := station{box, t, r, "alice"}
	s.says("The node is stopped", "silent", "--for", "1h")
	s.says("exit status", "silent", "--for", "1h", "--except", "wlna0")
	r.Must(s.Up(r.Step()))
	s.says("silent   all links for", "status")

	absent := filepath.Join(r.Dir, "ttyUSB0")
	s.says("amateur bands", "radio", "add", "kiss", absent, "--budget", "2")
	s.says("uses that device", "radio", "add", "serial", absent)
	s.says("no class of traffic", "radio", "set", "kiss", "--classes", "video")
	s.says("only to meshtastic", "radio", "set", "kiss", "--hops", "3")
	var changed wire.Radio
	if s.decode(&changed, "radio", "set", "kiss", "--hours", "22:00-06:00Z"); changed.BudgetPercent != 2 || changed.Hours != "22:00-06:00Z" {
		t.Errorf("after the change: %+v", changed)
	}
	s.until("Radio kiss cannot be used: "+absent+" is not plugged in", "doctor")
	s.says("no link is silent", "silent", "--end")
	s.run("radio", "add", "meshtastic", channel.Meshtastic(modems.MeshtasticConfig{NoRegion: true}).TCP())
	s.until("region", "radio", "list")
	s.says("choose from kiss, meshtastic", "silent", "kis", "--for", "1h")
	s.says("removed", "radio", "remove", "kiss")
	s.says("no radio of that name", "radio", "remove", "kiss")
}

func TestFileNeedsConfirmation(t *testing.T) {
	t.Parallel()
	r, channel := scenario.NewRig(t).Patient(patience), modems.NewAir(t, air.Config{Seed: 1})
	a, b, w := pair(t, r)
	kinds[0].equip(channel, a, b, w)
	part(a, b, w)
	content := make([]byte, 1500)
	rand.Read(content)
	send := func(name string) (m wire.Message) {
		path := filepath.Join(r.Dir, name)
		r.Must(os.WriteFile(path, content, 0o600))
		a.decode(&m, "file", "send", b.user, path)
		return m
	}
	arrives := func(name string) {
		r.Await(name, func() (bool, error) { return b.reads(name).File.Complete, nil })
		var got bytes.Buffer
		if r.Must(b.API.File(r.Step(), b.reads(name).ID, &got)); !bytes.Equal(got.Bytes(), content) {
			t.Errorf("%s has changed", name)
		}
	}
	waiting, confirmed := send("waiting.bin"), send("confirmed.bin")
	a.says("If you confirm it, it goes by radio in about", "file", "schedule", waiting.ID)
	b.says("only the sender", "file", "confirm", b.reads("waiting.bin").ID)
	a.says("should be there in", "file", "confirm", confirmed.ID)
	if arrives("confirmed.bin"); b.reads("waiting.bin").File.Have > 0 {
		t.Error("a file went by radio without confirmation")
	}
	r.Must(w.Plug(0))
	arrives("waiting.bin")
	noPlaintext(t, channel, []plainsearch.Needle{plainsearch.Block("content", content)}, "confirmed.bin")
}
