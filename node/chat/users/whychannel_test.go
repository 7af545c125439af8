package users

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/node/chat/internal/chat"
)

func TestWhyOnAFullChannel(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.a.change(func() {
			p.a.neighbours = 7
			p.a.channel = chat.Channel{RateBps: 9600, Nodes: 8, Load: 90, Loss: 12, MessageLoad: 50, PositionLoad: 15, Backlog: 40, BacklogAge: 3 * time.Minute, Overloaded: true}
			p.a.tell(chat.ContactsChanged{})
		})
		m := p.da.text(p.bob, "x")
		want := func(absent string, parts ...string) {
			t.Helper()
			synctest.Wait()
			w, err := p.da.session().Why(t.Context(), m.ID)
			got := fmt.Sprint(w.Summary, w.Facts, w.Next, w.Todo)
			for _, part := range parts {
				if err != nil || !strings.Contains(got, part) || strings.Contains(got, absent) {
					t.Errorf("got %q, %v; want %q without %q", got, err, part, absent)
				}
			}
		}
		want("comes into contact", "9.6 kb/s", "load 90 %", "messages 50 %", "overhead 25 %", "backlog: 40", "waited 3 min", "waits for airtime", "overloaded")
		meet(p.a, p.world.node("charlie"))
		want("unreachable", "taken by charlie", "overloaded")
		p.settle()
		p.settle()
		want("channel", "The node of the recipient has it")
	})
}

func TestWhyNamesTheSlowestHop(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		text := p.da.text(p.bob, "x")
		noise := make([]byte, 60_000)
		rand.NewChaCha8([32]byte{}).Read(noise)
		file := p.da.sendMap(chat.FileDraft{To: with(p.bob.id)}, noise)
		facts := func(m chat.Message) string {
			synctest.Wait()
			return fmt.Sprint(must(p.da.session().Why(t.Context(), m.ID)).Facts)
		}
		if got := facts(file); strings.Contains(got, "slowest") {
			t.Errorf("without a bridge: %s", got)
		}
		p.a.slowestHop.Store(9600)
		if got := facts(text); !strings.Contains(got, "slowest hop") || !strings.Contains(got, "9.6 kb/s") || strings.Contains(got, "airtime there") {
			t.Errorf("a text: %s", got)
		}
		if got := facts(file); !strings.Contains(got, "at least 51 s of airtime there") {
			t.Errorf("a file: %s", got)
		}
	})
}

func TestWhyNamesNodesAndFailingDials(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		m, c := p.da.text(p.bob, "x"), p.world.node("charlie")
		synctest.Wait()
		for want, waits := range map[string]chat.Explanation{
			"on its way to charlie": {Peer: c.id, Note: toldWith("on_its_way", args{"node": c.id.Short()})},
			"no link comes up":      {DialsFail: true},
		} {
			p.a.change(func() { p.a.waits = waits })
			w, err := p.da.session().Why(t.Context(), m.ID)
			if got := fmt.Sprint(w.Facts, w.Todo); err != nil || !strings.Contains(got, want) {
				t.Errorf("got %q, %v; want %q", got, err, want)
			}
		}
	})
}
