package mission

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
)

// A node is a Host whose items merge as real ones do: the higher version counts, then the
// author. They cross to another only when a test says so.
type node struct {
	t     *testing.T
	name  string
	now   *time.Time
	items map[[3]string]version
	files map[string]bool // by hash
	heard []cot.Event     // by the device that has the node's name as its uid
}

type version struct {
	Item
	n int
}

const life = 30 * 24 * time.Hour

func world(t *testing.T, names ...string) (out []*node) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for _, name := range names {
		out = append(out, &node{t: t, name: name, now: &now, items: map[[3]string]version{}, files: map[string]bool{}})
	}
	return out
}

func person(name string) Person { return Person{"OUTRIDER-" + name, name} }

func (n *node) Self() Person   { return person(n.name) }
func (n *node) Now() time.Time { return *n.now }

func (n *node) Rooms(context.Context) ([]Room, error) {
	return []Room{{"all", "__ANON__"}, {"red", "Red"}}, nil
}

func (n *node) Person(_ context.Context, word string) (Person, error) { return person(word), nil }

func (n *node) Items(_ context.Context, space string) (out []Item, err error) {
	for _, v := range n.items {
		if v.Space == space && n.now.Before(v.Expires) {
			out = append(out, v.Item)
		}
	}
	return out, nil
}

func (n *node) Put(_ context.Context, it Item) error {
	*n.now = n.now.Add(time.Millisecond)
	it.Author, it.Changed, it.Expires = n.Self(), *n.now, n.now.Add(life)
	n.take(version{it, n.items[[3]string{it.In, it.Space, it.Key}].n + 1})
	return nil
}

func (n *node) take(v version) {
	key := [3]string{v.In, v.Space, v.Key}
	v.Came = *n.now
	n.items[key] = v
	if err := (Service{n}).Changed(context.Background(), v.Item); err != nil {
		n.t.Error(err)
	}
}

// meet passes items until all have the same.
func meet(nodes ...*node) {
	for more := true; more; {
		more = false
		for _, from := range nodes {
			for _, to := range nodes {
				var news []version
				for key, v := range from.items {
					if old := to.items[key]; v.n > old.n || v.n == old.n && v.Author.UID > old.Author.UID {
						news = append(news, v)
					}
				}
				if len(news) > 0 { // the oldest alone: taking it may write something newer
					to.take(slices.MinFunc(news, func(a, b version) int { return a.Changed.Compare(b.Changed) }))
					more = true
				}
			}
		}
	}
}

func (n *node) Stat(_ context.Context, hash string) (File, error) {
	return File{Hash: hash, Name: hash + ".txt", Size: int64(len(hash))}, nil
}

func (n *node) Share(_ context.Context, _ string, f File) error {
	if f.Hash == "forbidden" {
		return refuse(http.StatusForbidden, "a policy forbids files")
	}
	n.files[f.Hash] = true
	return nil
}

func (n *node) Here(_ context.Context, _ string, f File) bool { return n.files[f.Hash] }

func (n *node) Open(_ context.Context, _ string, f File) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(f.Hash)), nil
}

func marker(uid, callsign string, detail ...cot.Element) cot.Event {
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	return cot.Event{
		UID: uid, Type: "a-h-G", How: "h-e", Time: at, Start: at, Stale: at.Add(time.Hour), Point: cot.Point{Lat: 48, Lon: 11},
		Detail: append(detail, cot.E("contact", "callsign", callsign)),
	}
}

func (n *node) Event(_ context.Context, uid string) (cot.Event, error) {
	return marker(uid, n.name), nil
}

func (n *node) Unpack(http.ResponseWriter, *http.Request) ([]cot.Event, []File, error) {
	return []cot.Event{marker("packed", n.name)}, nil, nil
}

func (n *node) Send(to func(string) bool, events ...cot.Event) {
	if to(n.name) {
		n.heard = append(n.heard, events...)
	}
}

// told returns the types of what the device has heard since it was last asked.
func (n *node) told() string {
	var kinds []string
	for _, e := range n.heard {
		kinds = append(kinds, e.Type)
	}
	n.heard = nil
	return strings.Join(kinds, " ")
}

// ask takes a method, a path below Prefix and perhaps a body, with blanks between them.
func (n *node) ask(request string) (int, string) {
	n.t.Helper()
	part := append(strings.SplitN(request, " ", 3), "", "")
	r, err := http.NewRequest(part[0], Prefix+part[1], strings.NewReader(part[2]))
	if err != nil {
		return http.StatusBadRequest, err.Error()
	}
	w := httptest.NewRecorder()
	err = Service{n}.Serve(w, r, "node")
	if no, ok := errors.AsType[*Refusal](err); ok {
		return no.Status, no.Text
	}
	if err != nil {
		n.t.Fatalf("%s: %v", request, err)
	}
	return w.Code, w.Body.String()
}

// want checks an answer's status and parts; a part that begins with ! must not be there.
func (n *node) want(request string, status int, parts ...string) string {
	n.t.Helper()
	code, body := n.ask(request)
	if code != status {
		n.t.Errorf("%s: %s: %d %s", n.name, request, code, body)
	}
	for _, p := range parts {
		if word, not := strings.CutPrefix(p, "!"); strings.Contains(body, word) == not {
			n.t.Errorf("%s: %s: want %s in %s", n.name, request, p, body)
		}
	}
	return body
}

// field returns the first text of a name in JSON.
func field(t *testing.T, body, name string) (text string) {
	t.Helper()
	_, rest, _ := bytes.Cut([]byte(body), []byte(`"`+name+`":`))
	if err := json.NewDecoder(bytes.NewReader(rest)).Decode(&text); err != nil {
		t.Fatalf("no %s in %s", name, body)
	}
	return text
}

func (n *node) stream(e cot.Event, dest ...string) error {
	e.Detail = append(e.Detail, cot.E("marti").With(cot.E("dest", dest...)))
	return Service{n}.Take(context.Background(), n.name, e)
}
