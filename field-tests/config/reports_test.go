package config

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/field-tests/week/story"
	"outrider/node/api/wire"
)

// A patrol is alice, bob and carol, each with a node. Bob's is between the others.
type patrol struct {
	*scenario.Rig
	*scenario.Trio
	t *testing.T
}

func newPatrol(t *testing.T, r *scenario.Rig) patrol {
	p := patrol{r, r.ThreeNodes([3]string{"alice", "bob", "carol"}), t}
	for _, b := range p.boxes() {
		p.Must(b.Up(context.WithoutCancel(p.Step())))
	}
	p.logIn()
	for _, b := range p.boxes() {
		p.Await("all keys", func() (bool, error) {
			return strings.Count(p.run(b, "--json", "user", "list"), `"has_keys":true`) == 3, nil
		})
	}
	return p
}

func (p patrol) boxes() []*scenario.Box { return []*scenario.Box{p.Alpha, p.Bravo, p.Charlie} }

func (p patrol) logIn() {
	for i, b := range p.boxes() {
		p.Rig.Login(b, p.People[i])
		_, err := b.CLI(p.Step(), scenario.UserPassword+"\n", "login", p.People[i], "--password-file", "-")
		p.Must(err)
	}
}

func (p patrol) restart(offFor time.Duration, boxes ...*scenario.Box) {
	for _, b := range boxes {
		p.Must(b.Stop())
	}
	time.Sleep(offFor)
	for _, b := range boxes {
		p.Must(b.Up(context.WithoutCancel(p.Step())))
	}
	p.logIn()
}

func (p patrol) run(b *scenario.Box, args ...string) string {
	p.t.Helper()
	out, err := b.CLI(p.Step(), "", args...)
	p.Must(err)
	return out
}

func (p patrol) send(b *scenario.Box, form string, args ...string) {
	p.t.Helper()
	p.run(b, append([]string{"form", "send", form, "location=48.137,11.575"}, args...)...)
}

func (p patrol) rows(b *scenario.Box, form string) []wire.ReportRow {
	var table wire.ReportTable
	p.Must(json.Unmarshal([]byte(p.run(b, "--json", "form", "table", "--form", form)), &table))
	return table.Reports
}

// step adds a step to the most pressing report of a form.
func (p patrol) step(b *scenario.Box, verb, form string) {
	p.t.Helper()
	p.run(b, "form", verb, p.rows(b, form)[0].ID)
}

func (p patrol) refused(b *scenario.Box, want string, args ...string) {
	p.t.Helper()
	if _, err := b.CLI(p.Step(), "", args...); err == nil || !strings.Contains(err.Error(), want) {
		p.t.Errorf("%v: got %v, want %q", args, err, want)
	}
}

func (p patrol) awaitText(what, want string, get func() string) {
	p.t.Helper()
	p.Await(what+" to be "+want, func() (bool, error) {
		got := get()
		return got == want, fmt.Errorf("got %q", got)
	})
}

// sees waits until the most pressing report of a form has a state, followed by those who caused it.
func (p patrol) sees(form, want string, boxes ...*scenario.Box) {
	p.t.Helper()
	for _, b := range boxes {
		p.awaitText("the "+form+" at "+b.Name, want, func() string {
			rows := p.rows(b, form)
			if len(rows) == 0 {
				return ""
			}
			words := rows[0].State
			for _, by := range slices.Concat(rows[0].Takers, rows[0].EndedBy) {
				words += " " + by.Name
			}
			return words
		})
	}
}

// owes waits until alice, bob and carol have the given kinds of obligations.
func (p patrol) owes(kinds ...string) {
	p.t.Helper()
	for i, b := range p.boxes() {
		p.awaitText("the obligations at "+b.Name, kinds[i], func() string {
			var list wire.Obligations
			p.Must(json.Unmarshal([]byte(p.run(b, "--json", "obligation", "list")), &list))
			var got []string
			for _, o := range slices.Concat(list.Obligations, list.Expired) {
				got = append(got, o.Kind)
			}
			return strings.Join(got, " ")
		})
	}
}

func (p patrol) linkCarol(up bool) { p.Must(p.Bravo.API.SetLink(p.Step(), p.CharlieID, up)) }

func (p patrol) raise(b *scenario.Box, place string) {
	p.run(b, "object", "put", "sos", "--kind", "emergency", "--label", "Man down", place)
}

func TestARepeatedReportStillAsks(t *testing.T) {
	story.Run(t, func(t *testing.T, r *scenario.Rig) {
		p := newPatrol(t, r)
		p.send(p.Bravo, "medevac", "patients=1A")
		p.owes("order", "unconfirmed", "order")
		p.Must(p.Bravo.API.Do(p.Step(), "POST", "/v1/messages/"+p.rows(p.Bravo, "medevac")[0].ID+"/again", struct{}{}, nil))
		time.Sleep(time.Minute) // virtual; the repetition arrives
		p.owes("order", "unconfirmed", "order")
	})
}

func TestAReportAsksOnlyThoseWhoMustAct(t *testing.T) {
	story.Run(t, func(t *testing.T, r *scenario.Rig) {
		p := newPatrol(t, r)
		p.send(p.Bravo, "sitrep", "status=green")
		p.sees("sitrep", "info", p.boxes()...)
		p.owes("", "", "")
		p.refused(p.Alpha, "asks nobody", "form", "take", p.rows(p.Alpha, "sitrep")[0].ID)

		t.Log("the policy names carol, and somebody who is no recipient")
		_, err := p.Alpha.CLI(p.Step(), scenario.AdminPassword+"\n", "policy", "set", "default", "--admin-password-file", "-",
			"--must-act", "medevac=Carol, Nobody", "--must-act", "SITREP=alice")
		p.Must(err)
		for _, b := range p.boxes() {
			p.Await("the policy", func() (bool, error) {
				return strings.Contains(p.run(b, "--json", "form", "fields"), `"must_act":"alice"`), nil
			})
		}
		p.send(p.Bravo, "medevac", "patients=1A")
		p.owes("", "unconfirmed", "order")
		p.step(p.Charlie, "take", "medevac")
		p.owes("", "", "")
		p.send(p.Bravo, "sitrep", "status=amber")
		p.owes("order", "", "")
		p.step(p.Alpha, "done", "sitrep")

		t.Log("the sender's choice goes first")
		p.send(p.Bravo, "medevac", "patients=2A", "--ask", "alice")
		p.owes("order", "unconfirmed", "")
		p.step(p.Bravo, "cancel", "medevac")
		p.owes("", "", "")
		p.refused(p.Bravo, "only recipients", "form", "send", "sitrep", "location=RP", "--to", "alice", "--ask", "carol")

		t.Log("an urgent report whose named people do not get it asks those who do")
		p.send(p.Bravo, "medevac", "patients=3A", "--to", "alice")
		p.owes("order", "unconfirmed", "")

		if got := p.run(p.Alpha, "form", "export", "--state", "taken", "--search", "CAROL"); strings.Count(got, "\n") != 2 || !strings.Contains(got, `"taken","bob"`) {
			t.Errorf("export = %q, want the header and the MEDEVAC that carol has taken", got)
		}
		p.refused(p.Alpha, "a state is one of", "form", "table", "--state", "lost")
	})
}

func TestTwoTakeAMedevacInAPartition(t *testing.T) {
	story.Run(t, func(t *testing.T, r *scenario.Rig) {
		p := newPatrol(t, r)
		p.send(p.Bravo, "medevac", "patients=1A")
		p.owes("order", "unconfirmed", "order")
		id := p.rows(p.Alpha, "medevac")[0].ID
		p.run(p.Alpha, "message", "acknowledge", id)
		p.owes("", "unconfirmed", "order") // as in release 4, but it stays open for the others
		p.refused(p.Alpha, "only its sender", "form", "cancel", id)

		p.linkCarol(false)
		p.step(p.Alpha, "take", "medevac")
		p.step(p.Alpha, "take", "medevac")
		p.step(p.Charlie, "take", "medevac")
		p.sees("medevac", "taken alice", p.Alpha, p.Bravo)
		if got := p.run(p.Charlie, "form", "table"); !strings.Contains(got, "taken by carol (not delivered yet)") {
			t.Errorf("carol's table does not say that nobody has her step:\n%s", got)
		}
		p.linkCarol(true)
		p.sees("medevac", "taken alice carol", p.boxes()...)
		p.owes("", "", "")
		if got := p.rows(p.Bravo, "medevac")[0].Steps; len(got) != 2 {
			t.Errorf("steps = %+v, want one of each taker", got)
		}

		t.Log("an end does not count against a reopening that it had not seen")
		p.linkCarol(false)
		p.step(p.Charlie, "reopen", "medevac")
		time.Sleep(time.Minute)
		p.step(p.Alpha, "done", "medevac")
		p.sees("medevac", "done alice", p.Bravo)
		p.linkCarol(true)
		p.sees("medevac", "open", p.boxes()...)
		p.step(p.Alpha, "done", "medevac")
		p.sees("medevac", "done alice", p.boxes()...)
		p.owes("", "", "")

		p.restart(0, p.Bravo)
		p.sees("medevac", "done alice", p.Bravo)
	})
}

func TestAnSOSIsTakenDoneCancelledOrExpires(t *testing.T) {
	story.Run(t, func(t *testing.T, r *scenario.Rig) {
		p := newPatrol(t, r)
		t.Log("carol misses the first position, and still learns who has taken it")
		p.linkCarol(false)
		p.raise(p.Bravo, "46.95,7.44")
		p.sees("sos", "open", p.Alpha)
		p.step(p.Alpha, "take", "sos")
		p.sees("sos", "taken alice", p.Bravo)
		p.raise(p.Bravo, "46.96,7.44")
		p.linkCarol(true)
		p.sees("sos", "taken alice", p.boxes()...)
		p.refused(p.Charlie, "only its sender", "form", "cancel", p.rows(p.Charlie, "sos")[0].ID)
		p.step(p.Alpha, "done", "sos")
		p.owes("", "emergency", "")

		t.Log("she misses its end, and does not take the next one under that key for done")
		p.linkCarol(false)
		p.step(p.Bravo, "cancel", "sos")
		p.raise(p.Bravo, "46.97,7.44")
		p.linkCarol(true)
		p.sees("sos", "open", p.boxes()...)
		p.step(p.Bravo, "cancel", "sos")
		p.sees("sos", "cancelled bob", p.boxes()...)

		t.Log("nobody answers for a day")
		p.raise(p.Bravo, "46.98,7.44")
		p.send(p.Bravo, "medevac", "patients=1A")
		p.owes("emergency order", "emergency unconfirmed", "emergency order")
		p.restart(24*time.Hour-5*time.Minute, p.boxes()...)
		p.owes("emergency order", "emergency unconfirmed", "emergency order")
		time.Sleep(8 * time.Minute)
		p.restart(0, p.Charlie)
		p.owes("expired expired", "expired expired", "expired expired")
		p.step(p.Charlie, "reopen", "sos")
		p.sees("sos", "open", p.boxes()...)
		p.step(p.Alpha, "take", "sos")
		p.sees("sos", "taken alice", p.boxes()...)
	})
}
