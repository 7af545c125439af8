// Package federation has two networks of real nodes join hands and part.
package federation

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) {
	code := m.Run()
	scenario.Clean()
	os.Exit(code)
}

type stage struct {
	*testing.T
	ctx context.Context
	dir string
}

// A person is the one user of a box.
type person struct {
	*scenario.Box
	id string
}

func newStage(t *testing.T) *stage {
	scenario.Binary(t)
	ctx, done := context.WithTimeout(t.Context(), 12*time.Minute)
	t.Cleanup(done)
	return &stage{t, ctx, t.TempDir()}
}

func (s *stage) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *stage) await(what string, ask func() (bool, error)) {
	s.Helper()
	ctx, done := context.WithTimeout(s.ctx, 2*time.Minute)
	defer done()
	s.must(scenario.Poll(ctx, what, ask))
}

// network founds one on the box of the first name, which is its border too.
func (s *stage) network(name string, names ...string) (people []person) {
	for i, user := range names {
		b, err := scenario.NewBox(s.dir, user, scenario.Binary(s), "127.0.0.1")
		s.must(err)
		_, err = b.Init(s.ctx)
		s.must(err)
		port, err := scenario.FreePorts(b.IP, 1)
		s.must(err)
		s.must(b.Configure("lan", fmt.Sprintf("\n[store]\nfree_floor_mb = 16\n[federation]\nlisten = \"%s:%d\"\n", b.IP, port[0])))
		if i == 0 {
			s.must(b.CreateNetwork(s.ctx, name))
			s.must(b.HostUser(s.ctx, user))
		} else {
			inv, err := people[0].Invite(s.ctx, user, people[0].GossipAddr())
			s.must(err)
			s.must(b.Join(s.ctx, inv))
		}
		people = append(people, person{Box: b})
	}
	for i := range people {
		people[i].id = s.up(people[i])
		s.Cleanup(func() {
			if people[i].Kill(); s.Failed() {
				s.Logf("%s:\n%s", people[i].Name, people[i].Tail())
			}
		})
	}
	for _, p := range people[1:] {
		s.finds(people[0], p.Name)
	}
	return people
}

func (s *stage) up(p person) (id string) {
	s.must(p.Up(s.ctx))
	p.API.ShowRooms()
	s.await(p.Name+" to log in", func() (bool, error) {
		me, err := p.API.Login(s.ctx, p.Name, scenario.UserPassword)
		id = me.ID
		return err == nil, err
	})
	return id
}

func (s *stage) try(p person, args ...string) (string, error) {
	return p.CLI(s.ctx, scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
}

func (s *stage) admin(p person, args ...string) string {
	s.Helper()
	out, err := s.try(p, args...)
	s.must(err)
	return out
}

// paper runs a verb that writes one, and returns the file and its code.
func (s *stage) paper(p person, args ...string) (file, code string) {
	s.Helper()
	file = filepath.Join(s.TempDir(), "paper.txt")
	var v wire.AgreementPaper
	s.must(json.Unmarshal([]byte(s.admin(p, append(args, "--out", file, "--json")...)), &v))
	return file, v.PaperCode
}

func (s *stage) agree(offers, answers person, ours, theirs, span string) {
	s.Helper()
	offer, code := s.paper(offers, "federation", "offer", "--group", ours, "--for", span)
	answer, code := s.paper(answers, "federation", "accept", offer, "--code", code, "--group", theirs)
	s.admin(offers, "federation", "accept", answer, "--code", code)
}

// sees lists whom somebody could write to now.
func (s *stage) sees(p person) (names []string) {
	users, err := p.API.Users(s.ctx)
	s.must(err)
	for _, u := range users {
		if u.HasKeys {
			names = append(names, u.Name)
		}
	}
	return names
}

func (s *stage) finds(p person, name string) {
	s.Helper()
	s.await(p.Name+" to find "+name, func() (bool, error) { return slices.Contains(s.sees(p), name), nil })
}

func (s *stage) loses(p person, name string) {
	s.Helper()
	s.await(p.Name+" to lose "+name, func() (bool, error) { return !slices.Contains(s.sees(p), name), nil })
}

func (s *stage) delivered(from person, m scenario.Message, err error) {
	s.Helper()
	s.must(err)
	s.await("the delivery of "+from.Name+"'s message", func() (bool, error) {
		m, err := from.API.Message(s.ctx, m.ID)
		return m.State == "delivered", err
	})
}

// got returns the messages with a text.
func (s *stage) got(p person, text string) []scenario.Message {
	all, err := p.API.Inbox(s.ctx)
	s.must(err)
	return slices.DeleteFunc(all, func(m scenario.Message) bool { return *cmp.Or(m.Text, new("")) != text })
}

func (s *stage) say(from, to person, name, text string) {
	s.Helper()
	m, err := from.API.Send(s.ctx, name, text)
	s.delivered(from, m, err)
	if n := len(s.got(to, text)); n != 1 {
		s.Fatalf("%s has the text %d times", to.Name, n)
	}
}

func (s *stage) state(p person, want string) {
	s.Helper()
	s.await("the agreement to be "+want+" at "+p.Name, func() (bool, error) {
		var v wire.Agreements
		err := p.API.Do(s.ctx, "GET", "/v1/federation", nil, &v)
		return len(v.Agreements) == 1 && v.Agreements[0].State == want, err
	})
}
