package radios

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/modems"
	"outrider/field-tests/scenario"
	"outrider/mesh/sim/air"
	"outrider/node/api/wire"
)

func TestBridgeToAPlainChannel(t *testing.T) {
	t.Parallel()
	const room = "PUBLIC Meshtastic ShortTurbo"
	r, channel := scenario.NewRig(t).Patient(patience), modems.NewAir(t, air.Config{Seed: 1})
	a, b, _ := pair(t, r)
	phone, radio := kinds[0].device(channel), kinds[0].device(channel)
	b.run("radio", "add", "meshtastic", radio.PTY())
	b.awaitRadio("the radio to be up", func(r wire.Radio) bool { return r.Up })
	admin := func(args ...string) {
		_, err := a.CLI(r.Step(), scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
		r.Must(err)
	}

	value := regexp.MustCompile(`ShortTurbo@\w+`).FindString(b.output("radio", "bridge", "start", "ShortTurbo")) // the refusal says what to do
	admin("policy", "set", "default", "--meshtastic-bridge", value)
	for _, s := range []station{a, b} {
		s.until("READABLE BY OTHERS", "room", "show", room)
	}
	if log := a.run("admin", "audit", "--json"); !strings.Contains(log, value) {
		t.Errorf("the audit log lacks the bridge:\n%s", log)
	}
	b.run("radio", "bridge", "start", "ShortTurbo")

	// In silence the radio still hears, and nothing collides with the phone's text.
	b.run("silent", "meshtastic", "--for", "1h")
	a.run("send", b.user, "for your eyes only")
	a.run("send", "room:"+room, "the road is open")
	b.until("the road is open", "inbox", "list", "room:"+room)
	r.Await("the radio's last frame", func() (bool, error) { return radio.Silent(), nil })
	phone.SendText(0, "is it safe")
	r.Await("the outside text", func() (bool, error) {
		var list wire.RadioBridges
		b.decode(&list, "radio", "bridge", "list")
		return list.Bridges[0].Received == 1, nil
	})
	a.until("[unverified Meshtastic sender] ", "inbox", "list", "room:"+room)
	if channel.Contains([]byte("the road is open")) {
		t.Error("the bridge broke the silence")
	}
	b.run("silent", "--end")
	r.Await("the text on the channel", func() (bool, error) { return len(phone.Texts()) > 0, nil })
	if got := phone.Texts(); !slices.Equal(got, []string{a.user + ": the road is open"}) {
		t.Errorf("the channel has %q", got)
	}
	noPlaintext(t, channel, nil, "for your eyes only")

	r.Await("the sender on the cable to learn of the radio", func() (bool, error) {
		var m wire.Message
		a.decode(&m, "send", b.user, "radio check")
		return m.Compact && m.Unsigned && strings.Contains(a.run("message", "why", m.ID), "It is not signed"), nil
	})
	admin("policy", "set", "default", "--meshtastic-bridge", "none")
	b.until("not-allowed", "radio", "bridge", "list")
	b.says("stopped", "radio", "bridge", "stop", "ShortTurbo")
}
