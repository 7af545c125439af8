// Package federation tests how two networks make an agreement, exchange messages and end it.
package federation

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) { scenario.Main(m) }

type stage struct {
	*testing.T
	*scenario.Rig
	ctx context.Context
}

// A person is the one user of a box.
type person struct {
	*scenario.Box
	id string
}

func newStage(t *testing.T, r *scenario.Rig) *stage {
	ctx, done := context.WithTimeout(t.Context(), 12*time.Minute)
	t.Cleanup(done)
	return &stage{t, r, ctx}
}

// network founds one on the box of the first name, which is its border too.
func (s *stage) network(name string, names ...string) (people []person) {
	for i, user := range names {
		b, _ := s.Node(user, "127.0.0.1")
		port, err := scenario.FreePorts(b.IP, 1)
		s.Must(err)
		s.Must(b.Append(fmt.Sprintf("[federation]\nlisten = \"%s:%d\"\n", b.IP, port[0])))
		if i == 0 {
			s.Found(b, name, user)
		} else {
			s.Join(people[0].Box, b, user)
		}
		people = append(people, person{Box: b})
	}
	for i := range people {
		people[i].id = s.up(people[i])
	}
	for _, p := range people[1:] {
		s.finds(people[0], p.Name)
	}
	return people
}

func (s *stage) up(p person) (id string) {
	p.API.ShowRooms()
	return s.Start(p.Box, p.Name)
}

func (s *stage) try(p person, args ...string) (string, error) {
	return p.CLI(s.ctx, scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
}

func (s *stage) admin(p person, args ...string) string {
	s.Helper()
	out, err := s.try(p, args...)
	s.Must(err)
	return out
}

// paper runs a verb that writes one, and returns the file and its code.
func (s *stage) paper(p person, args ...string) (file, code string) {
	s.Helper()
	file = filepath.Join(s.TempDir(), "paper.txt")
	var v wire.AgreementPaper
	s.Must(json.Unmarshal([]byte(s.admin(p, append(args, "--out", file, "--json")...)), &v))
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
	s.Must(err)
	for _, u := range users {
		if u.HasKeys {
			names = append(names, u.Name)
		}
	}
	return names
}

func (s *stage) finds(p person, name string) {
	s.Helper()
	s.Await(p.Name+" to find "+name, func() (bool, error) { return slices.Contains(s.sees(p), name), nil })
}

func (s *stage) loses(p person, name string) {
	s.Helper()
	s.Await(p.Name+" to lose "+name, func() (bool, error) { return !slices.Contains(s.sees(p), name), nil })
}

func (s *stage) delivered(from person, m scenario.Message, err error) {
	s.Helper()
	s.Must(err)
	s.Await("the delivery of "+from.Name+"'s message", func() (bool, error) {
		m, err := from.API.Message(s.ctx, m.ID)
		return m.State == "delivered", err
	})
}

// got returns the messages with a text.
func (s *stage) got(p person, text string) []scenario.Message {
	all, err := p.API.Inbox(s.ctx)
	s.Must(err)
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
	s.Await("the agreement to be "+want+" at "+p.Name, func() (bool, error) {
		var v wire.Agreements
		err := p.API.Do(s.ctx, "GET", "/v1/federation", nil, &v)
		return len(v.Agreements) == 1 && v.Agreements[0].State == want, err
	})
}
