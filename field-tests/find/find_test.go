package find

import (
	"encoding/json"
	"flag"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

var many = flag.Int("messages", 100_000, "in the chat of BenchmarkSearch")

func TestMain(m *testing.M) {
	sessions, err := os.MkdirTemp("", "outrider-find-")
	if err != nil {
		panic(err)
	}
	os.Setenv("XDG_RUNTIME_DIR", sessions) // where the command keeps its logins
	code := m.Run()
	scenario.Clean()
	os.RemoveAll(sessions)
	os.Exit(code)
}

// A fixture is a node at which alice has a long chat with bob.
type fixture struct {
	testing.TB
	*scenario.Box
	login time.Duration
	list  string // the path of the chat's messages
}

func (d fixture) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

func (d fixture) get(path string, out any) {
	d.Helper()
	d.must(d.API.Do(d.Context(), http.MethodGet, path, nil, out))
}

func newFixture(tb testing.TB, n, unread int) fixture {
	d, ctx := fixture{TB: tb}, tb.Context()
	r := scenario.NewRig(tb)
	d.Box = r.Blank("alpha", scenario.Binary(tb), "127.0.0.1")
	r.Prepare(d.Box, "")
	d.must(d.CreateNetwork(ctx, "eagle"))
	ids := map[string]string{"alice": "", "bob": ""}
	for name := range ids {
		d.must(d.HostUser(ctx, name))
	}
	d.must(d.Up(ctx))
	for name := range ids {
		p, err := d.API.Login(ctx, name, scenario.UserPassword)
		d.must(err)
		ids[name] = p.ID
	}
	d.must(d.Stop())
	d.must(Seed(ctx, d.Box, ids["alice"], ids["bob"], n, unread))
	d.must(d.Up(ctx))
	began := time.Now()
	_, err := d.API.Login(ctx, "alice", scenario.UserPassword)
	d.must(err)
	d.login = time.Since(began)
	var all wire.Conversations
	d.get("/v1/conversations", &all)
	d.list = "/v1/conversations/" + all.Conversations[0].ID + "/messages"
	return d
}

// says runs the command, and wants some words in what it prints.
func (d fixture) says(want string, args ...string) string {
	d.Helper()
	out, err := d.CLI(d.Context(), scenario.UserPassword+"\n", args...)
	if err != nil {
		out += err.Error()
	}
	if !strings.Contains(out, want) {
		d.Errorf("%q prints no %q:\n%.2000s", args, want, out)
	}
	return out
}

func TestALongChatByCallsAndCommands(t *testing.T) {
	d, ctx := newFixture(t, 1500, 900), t.Context()
	var part wire.Window
	if d.get(d.list+"?around=unread&limit=3", &part); part.Messages[1].Words() != Text(601) || part.At != part.Messages[1].ID || !part.More || !part.Newer {
		t.Errorf("around the first unread: %+v", part)
	}
	var days wire.Days
	d.get("/v1/days?to=bob&tz=120", &days)
	sum := 0
	for _, day := range days.Days {
		sum += day.Count
	}
	if d.get(d.list+"?at="+url.QueryEscape(days.Days[5].Day+"T00:00:00+02:00"), &part); sum != 1500 || part.At != days.Days[5].First {
		t.Errorf("%d messages in %+v; the sixth day begins with %s", sum, days, part.At)
	}

	d.get(d.list, &part)
	last := part.Messages[len(part.Messages)-1]
	var after wire.Changed
	d.must(d.API.Do(ctx, http.MethodPost, "/v1/read", wire.Reading{Whom: wire.Whom{To: "bob"}, IDs: []string{last.ID}}, &after))
	if after.Row.Unread != 599 {
		t.Errorf("%d are unread after one was read", after.Row.Unread)
	}
	d.must(d.API.Do(ctx, http.MethodPost, "/v1/read", wire.Reading{Whom: wire.Whom{In: last.In}, UpTo: last.ID}, &after))
	if after.Row.Unread != 0 {
		t.Errorf("%d are unread after all were", after.Row.Unread)
	}

	d.says("alice", "login", "alice", "--password-file", "-")
	d.says(Text(1234)[:40], "inbox", "search", "#1234", "--in", "bob")
	d.says("Brücke", "inbox", "search", "BRUCKE", "--limit", "1")
	d.says(`"next":"`, "--json", "inbox", "search", "ford")
	d.says("no matching messages", "inbox", "search", "nowhere")

	var whole wire.Messages
	d.must(json.Unmarshal([]byte(d.says("", "--json", "inbox", "export", "bob")), &whole))
	for i, m := range whole.Messages {
		if m.Words() != Text(i) || len(whole.Messages) != 1500 {
			t.Fatalf("message %d of %d in the export is %q", i, len(whole.Messages), m.Words())
		}
	}
	file := filepath.Join(t.TempDir(), "bob.html")
	d.says("not encrypted", "inbox", "export", "bob", "--format", "html", "--output", file)
	d.says("already exists", "inbox", "export", "bob", "--output", file)

	d.says(" read", "message", "forward", last.ID, "alice")
	d.says("add --yes", "inbox", "empty", "bob")
	d.says("erased on this node: 1500", "inbox", "empty", "bob", "--yes")
	d.says(Text(1499), "inbox", "export", "alice")
	var found wire.Found
	if d.get("/v1/search?q=%23", &found); len(found.Messages) != 1 || found.Messages[0].To.Name != "alice" {
		t.Errorf("beside the note there is %+v", found)
	}
}

// BenchmarkSearch asks a real node with a chat of 100,000 messages, over its socket.
func BenchmarkSearch(b *testing.B) {
	d := newFixture(b, *many, 1000)
	var middle wire.Window
	at := url.QueryEscape(time.Now().Add(-Span / 2).Format(time.RFC3339))
	d.get(d.list+"?at="+at, &middle)
	for _, c := range [][2]string{
		{"rare", "/v1/search?q=%23777+"}, {"none", "/v1/search?q=nowhere"}, {"common", "/v1/search?q=brucke+north"}, {"all", "/v1/search?q=%23"},
		{"open", d.list}, {"around", d.list + "?around=" + middle.At}, {"at", d.list + "?at=" + at}, {"days", "/v1/days?to=bob"}, {"alerts", "/v1/alerts"},
		{"export", "/v1/export?to=bob"},
	} {
		b.Run(c[0], func(b *testing.B) {
			for b.Loop() {
				if err := d.API.Do(b.Context(), http.MethodGet, c[1], nil, io.Discard); err != nil {
					b.Fatal(err)
				}
			}
			if c[0] == "open" {
				b.ReportMetric(d.login.Seconds(), "s/login")
			}
		})
	}
}
