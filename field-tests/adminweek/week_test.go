// Package adminweek tests a week of an admin's work with the real program, one function for
// each day, and two conflicts between admins in virtual time.
package adminweek

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) { scenario.Main(m) }

// Each day begins as the one before has ended.
func TestAdminsWeek(t *testing.T) {
	t.Parallel()
	w := newWeek(t, scenario.NewRig(t))
	for _, day := range []struct {
		name string
		do   func(*week)
	}{
		{"Monday: a network, its sheet and a second admin", monday},
		{"Tuesday: the founder's board is lost", tuesday},
		{"Wednesday: a mistyped policy", wednesday},
		{"Thursday: 30 newcomers", thursday},
		{"Friday to Sunday: an update, with one board out of reach", friday},
	} {
		began := time.Now()
		if day.do(w); t.Failed() {
			t.Fatal(day.name)
		}
		t.Logf("%s (%v)", day.name, time.Since(began).Round(time.Second))
	}
}

// A week has a board for each person, who is called as the board is.
type week struct {
	*testing.T
	*scenario.Rig
	sheet   string // file with the network's 24 words
	ids     map[*scenario.Box]string
	clients map[*scenario.Box]*scenario.Client

	alice *scenario.Box // the founder, lost on Tuesday
	bob   *scenario.Box // a full admin from Monday on
	carol *scenario.Box // may invite from Thursday on
	dave  *scenario.Box // a plain member
}

func newWeek(t *testing.T, r *scenario.Rig) *week {
	return &week{T: t, Rig: r, ids: map[*scenario.Box]string{}, clients: map[*scenario.Box]*scenario.Client{}}
}

func (w *week) until(what string, is func() bool) {
	w.Helper()
	w.Await(what, func() (bool, error) { return is(), nil })
}

// box makes a board that is in no network yet.
func (w *week) box(name string) *scenario.Box {
	b, id := w.Node(name, "127.0.0.1")
	w.ids[b] = id
	return b
}

// admin types a command that asks for the admin password.
func (w *week) admin(b *scenario.Box, args ...string) (string, error) {
	return b.CLI(w.Step(), scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
}

// does is admin for a command that must succeed.
func (w *week) does(b *scenario.Box, args ...string) string {
	w.Helper()
	out, err := w.admin(b, args...)
	w.Must(err)
	return out
}

// refused is admin for a command that must fail with some words.
func (w *week) refused(b *scenario.Box, words string, args ...string) {
	w.Helper()
	if _, err := w.admin(b, args...); err == nil || !strings.Contains(err.Error(), words) {
		w.Errorf("%s, %q: %v; want a refusal with %q", b.Name, args, err, words)
	}
}

func (w *week) appoint(b *scenario.Box, role string) {
	w.Helper()
	_, err := b.CLI(w.Step(), scenario.AdminPassword+"\n", "admin", "add", "--role", role, "--words-file", w.sheet, "--password-file", "-")
	w.Must(err)
}

// operator asks a board without anybody's login.
func (w *week) operator(b *scenario.Box) *scenario.Client {
	if w.clients[b] == nil {
		w.clients[b] = b.Client()
	}
	return w.clients[b]
}

func get[T any](w *week, b *scenario.Box, path string) (out T) {
	w.Helper()
	w.Must(w.operator(b).Do(w.Step(), "GET", path, nil, &out))
	return out
}

// admins waits until a board lists these, as "name role", and no others but the removed.
func (w *week) admins(b *scenario.Box, want ...string) {
	w.Helper()
	slices.Sort(want)
	w.until(fmt.Sprintf("%s to list the admins %q", b.Name, want), func() bool {
		var got []string
		for _, a := range get[wire.Admins](w, b, "/v1/network/admins").Admins {
			if !a.Removed {
				got = append(got, a.Name+" "+a.Role)
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

// state tells how a board lists a person; empty if it does not.
func (w *week) state(b *scenario.Box, name string) string {
	for _, p := range get[wire.Roll](w, b, "/v1/network/people").People {
		if p.Name == name {
			return p.State
		}
	}
	return ""
}

// convoy waits until a version of that group's policy is in force on a board.
func (w *week) convoy(b *scenario.Box, sequence uint64, files, location bool) {
	w.Helper()
	w.until(fmt.Sprintf("%s to go by version %d, files %v, location %v", b.Name, sequence, files, location), func() bool {
		return slices.ContainsFunc(get[wire.Policy](w, b, "/v1/policy").Configs, func(c wire.Config) bool {
			return c.Group == "convoy" && c.Sequence == sequence && c.Files == files && c.Location == location && !c.Conflict
		})
	})
}

// advice returns the ids of what doctor says of the network's admins.
func (w *week) advice(b *scenario.Box) (ids []string) {
	w.Helper()
	out, _ := b.CLI(w.Step(), "", "--json", "doctor") // this machine has faults of its own
	var said struct{ Advice []struct{ ID string } }
	w.Must(json.NewDecoder(strings.NewReader(out)).Decode(&said))
	for _, a := range said.Advice {
		ids = append(ids, a.ID)
	}
	return ids
}

func (w *week) send(from, to *scenario.Box, text string) {
	w.Helper()
	w.Must(scenario.Poll(w.Step(), "sending to "+to.Name, func() (bool, error) {
		_, err := from.API.Send(w.Context(), to.Name, text)
		return err == nil, err
	}))
}

func (w *week) has(b *scenario.Box, text string) {
	w.Helper()
	w.Must(scenario.Poll(w.Step(), fmt.Sprintf("%s to have %q", b.Name, text), func() (bool, error) {
		list, err := b.API.Inbox(w.Context())
		return slices.ContainsFunc(list, func(m scenario.Message) bool { return m.Words() == text }), err
	}))
}

// talks sees a text through from one person to another.
func (w *week) talks(from, to *scenario.Box, text string) {
	w.Helper()
	w.send(from, to, text)
	w.has(to, text)
}

// file writes a text into a file of the week, and returns its path.
func (w *week) file(name, text string) string {
	path := filepath.Join(w.Dir, name)
	w.Must(os.WriteFile(path, []byte(text), 0o600))
	return path
}
