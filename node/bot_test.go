package node

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

// arrivals asks as the bot.
func (b *botNode) arrivals(query string) (page wire.Arrivals) {
	b.t.Helper()
	b.bearer(b.issued.Token).must(b.t, "GET /v1/events/messages?"+query, nil, &page)
	return page
}

func arrivedTexts(page wire.Arrivals) (texts []string) {
	for _, m := range page.Messages {
		texts = append(texts, m.Words())
	}
	return texts
}

func TestCursorSurvivesRestartsAndDeletion(t *testing.T) {
	t.Parallel()
	b := newBotNode(t)
	expect := func(query string, reset bool, want ...string) wire.Arrivals {
		t.Helper()
		page := b.arrivals(query)
		if got := arrivedTexts(page); !slices.Equal(got, want) || page.Reset != reset {
			t.Fatalf("%s: got %q and reset %v, want %q", query, got, page.Reset, want)
		}
		return page
	}
	start := expect("after=now", false).Cursor
	for _, text := range []string{"one", "two", "three"} {
		b.awaitState(b.send(b.bot, text).ID, "delivered")
	}
	b.wantSend(b.issued.Token, "")
	page := expect("limit=2&after="+start, false, "one", "two")
	b.restart()
	page = expect("after="+page.Cursor, false, "three")
	b.owner().must(t, "DELETE /v1/messages/"+page.Messages[0].ID, nil, nil)
	b.restart()
	expect("after="+page.Cursor, false)
	b.send(b.bot, "four")
	page = expect("wait_s=60&after="+page.Cursor, false, "four")
	expect("after=now", false)
	expect("after=another-1", true, "one", "two", "four")
	expect("after="+page.Cursor+"0", true, "one", "two", "four") // ahead, as after a restore
	for _, query := range []string{"after=x", "limit=0", "limit=201", "wait_s=61", "wait_s=-1", "since=1"} {
		b.bearer(b.issued.Token).wants(t, "bad_request", "GET /v1/events/messages?"+query, nil)
	}
}

func TestEchoBotAnswersEveryMessageOnce(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	program, cursor := filepath.Join(dir, "echobot"), filepath.Join(dir, "cursor")
	if out, err := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", program, "./api/echobot").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	b := newBotNode(t)
	startBot := func() (kill func()) {
		cmd := exec.Command(program, "-node", "http://"+b.cfg.Page.Listen[0], "-cursor", cursor)
		cmd.Env, cmd.Stderr = []string{"OUTRIDER_TOKEN=" + b.issued.Token}, t.Output()
		b.must(cmd.Start())
		kill = sync.OnceFunc(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
		t.Cleanup(kill)
		return kill
	}
	var want []string
	ask := func(n int, to wire.Draft) {
		for range n {
			text := fmt.Sprintf("question %02d", len(want))
			b.must(b.ask("POST", "/v1/messages", wire.NewText{Draft: to, Text: text}, nil))
			want = append(want, "echo: "+text)
		}
	}
	answered := func(when string) {
		t.Helper()
		wait.NoError(t, "one answer each "+when, func() error {
			var page wire.Arrivals
			b.must(b.ask("GET", "/v1/events/messages?limit=200", nil, &page))
			if got := slices.Sorted(slices.Values(arrivedTexts(page))); !slices.Equal(got, want) {
				return fmt.Errorf("got %q", got)
			}
			return nil
		})
	}
	direct := wire.Draft{To: "Echo"}
	kill := startBot()
	var room wire.Room
	b.must(b.ask("POST", "/v1/rooms", map[string]any{"title": "Ops", "members": []string{"Echo"}}, &room))
	ask(2, wire.Draft{In: room.In})
	ask(3, direct)
	answered("while both run")

	ask(5, direct)
	kill()
	ask(5, direct)
	kill = startBot()
	answered("after the bot was killed")

	ask(5, direct)
	b.restart()
	ask(5, direct)
	answered("after the node's restart")

	kill()
	b.restart()
	ask(5, direct) // the bot's keys are locked
	b.restart()
	b.must(os.Remove(cursor)) // the worst case of a crash between answering and saving
	startBot()
	answered("after both were down")
}
