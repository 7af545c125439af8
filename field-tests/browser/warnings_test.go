package browser

import (
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser/fakeapi"
	"outrider/node/api/wire"
)

// TestWarningsOfTheNode: what the node warns of is on the status screen in the
// reader's language, one that this page does not know in the node's words, and
// the way there is marked unless nobody loses by it.
func TestWarningsOfTheNode(t *testing.T) {
	t.Parallel()
	const unseen, marked = `document.querySelector('#nav-warn').hidden`, `!document.querySelector('#nav-warn').hidden`
	st := in(t, PageOptions{}, func(s *fakeapi.Server) { s.Warn(fakeapi.Warning{Code: "clock_unconfirmed", Note: true}) })
	st.must(st.Go("#/status"))
	st.must(st.Wait("the warning", `document.querySelector('#warnings [data-code="clock_unconfirmed"]')?.innerText.includes('has confirmed the node’s clock')`))
	if !eval[bool](st, unseen) {
		t.Error("a warning that many nodes have for ever marks the way to it")
	}

	st.s.Warn(fakeapi.Warning{Code: "node_ends"}, fakeapi.Warning{Code: "of_tomorrow", Message: "<b>the mast leans</b>", Hint: "hold it"})
	st.must(st.Wait("the mark", marked))
	st.must(st.Wait("what the page has no words for", `document.querySelector('#warnings [data-code="of_tomorrow"]')?.innerText.includes('<b>the mast leans</b>')`))
	st.must(st.Open(st.s.URL() + "/?lang=de"))
	st.must(st.Go("#/status"))
	st.must(st.Wait("the German words", `document.querySelector('#warnings [data-code="node_ends"]')`))
	if got := eval[string](st, `document.querySelector('#warnings').innerText`); !strings.Contains(got, "Das Zertifikat dieses Knotens läuft") || !strings.Contains(got, "Es erneuert sich selbst") {
		t.Errorf("in German: %s", got)
	}

	st.s.Warn(fakeapi.Warning{Code: "members_end"})
	st.must(st.Wait("the link to the remedy", `document.querySelector('#warnings a[href="/admin/#people"]')`))
	keep(st, "remedy")

	st.s.Warn()
	st.must(st.Wait("no warning any more", `!document.querySelector('#warnings') && `+unseen))
}

func TestStatusShowsRadioChannels(t *testing.T) {
	t.Parallel()
	st := in(t, PageOptions{}, func(s *fakeapi.Server) {
		s.SetRadios(wire.Channel{Interface: "hf", Mode: "sparse", RateBps: 9600}, wire.Channel{
			Interface: "vhf", Mode: "broadcast", RateBps: 64_000, LoadPercent: 90, LoadByKind: map[string]int{"files": 20, "messages": 70},
			Backlog: 40, BacklogBytes: 9000, BacklogAgeS: 180, Overloaded: true, Unmeasured: true,
		}, wire.Channel{Interface: "uhf", Mode: "measuring", Jammed: true},
			wire.Channel{Interface: "eth0/routed", Device: "eth0", Mode: "links", Saturated: []string{"192.0.2.7"}})
	})
	st.must(st.Go("#/status"))
	st.must(st.Wait("the channels", `document.querySelector('.status-body')?.textContent.includes('vhf')`))
	got := eval[string](st, `document.querySelector('.status-body').textContent`)
	for _, want := range []string{"9.6 kb/s", "reaches no other node", "64 kb/s", "Messages 70%, Files 20%", "Longest wait", "overloaded", "cannot be measured", "jammed", "is saturated", "192.0.2.7"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %q", want, got)
		}
	}
}

func TestStatusShowsTheGateway(t *testing.T) {
	t.Parallel()
	st := in(t, PageOptions{}, func(s *fakeapi.Server) {
		s.SetGateway(wire.Gateway{Name: "truck", Synced: wire.AtOrNull(time.Now().Add(-3 * time.Hour)), Waiting: 417})
	})
	st.must(st.Go("#/status"))
	st.must(st.Wait("the gateway", `!!document.querySelector('#gateway')`))
	got := eval[string](st, `document.querySelector('#gateway').closest('.card').textContent`)
	for _, want := range []string{"truck", "backhaul down", "Last known sync", "ago", "417"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %q", want, got)
		}
	}
}
