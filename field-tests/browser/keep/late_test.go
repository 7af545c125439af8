package keep

import (
	"net/http"
	"testing"
	"time"

	"outrider/field-tests/browser/rig"
)

func TestAnOrderFromTheOutboxSaysWhenItWasWritten(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	writer, reader := phone(alice, net.URL, "bob"), phone(bob, newWiFi(bob).URL, "alice")
	reader.Must(reader.Go("#/chats"))
	writer.Tap("#compose-plus", "")
	writer.Tap(".choice-key", "IMMEDIATE")
	net.leave()
	write(writer, "#compose", "Two vehicles crossing the bridge now")
	writer.Shows(".waits", "Waiting for the node")
	rig.Eval[bool](writer, `((now) => { Date.now = () => now() + 425000; return true; })(Date.now)`)
	net.back()

	const note = "written 7"
	reader.Shows("#alert-open .age-note", note)
	reader.Judge("late-banner")
	reader.Tap("#alert-open", "")
	reader.Shows(".bubble .age-note", note)
	reader.Judge("late-chat")
	bob.Until("(written 7 min ago) Two vehicles", "inbox", "list", "alice")
}

func TestThePageReloadsItsDataWhenTheNodesClockSteps(t *testing.T) {
	t.Parallel()
	alice, _ := rig.Two(t)
	net := newWiFi(alice)
	s := phone(alice, net.URL, "bob")
	holds(alice, s, "a live connection", `return `+imported("model.mjs")+`.state.connection === 'live';`)
	rig.Eval[bool](s, async(imported("model.mjs")+`.listen((type) => { window.reloaded ||= type === 'reset'; }); return true;`))
	net.with(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/stepped" {
			return false
		}
		w.Header().Set("Date", time.Now().Add(60*time.Hour).UTC().Format(http.TimeFormat))
		w.WriteHeader(http.StatusNoContent)
		return true
	})
	rig.Eval[bool](s, async(`await `+imported("lib/api.mjs")+`.call('GET', '/stepped'); return true;`))
	s.Must(s.Wait("the reload", `window.reloaded`))
}

func imported(name string) string { return `(await import(` + module(name) + `))` }
