// Package talk holds the tests of what people do with messages among real nodes: by the
// command, on the page, and in the archive.
package talk

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/offline/compliance"
)

func TestMain(m *testing.M) {
	sessions, err := os.MkdirTemp("", "outrider-talk-")
	if err != nil {
		panic(err)
	}
	os.Setenv("XDG_RUNTIME_DIR", sessions) // where the command keeps its logins
	code := m.Run()
	scenario.Clean()
	os.RemoveAll(sessions)
	os.Exit(code)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A person is logged in at their own node by the command.
type person struct {
	*scenario.Box
	t   *testing.T
	ctx context.Context
}

func three(t *testing.T) (alice, bob, carol person) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	bin, dir := scenario.Binary(t), t.TempDir()
	trio, err := scenario.NewTrio(ctx, func(name string) (*scenario.Box, error) { return scenario.NewBox(dir, name, bin, "127.0.0.1") }, [3]string{"alice", "bob", "carol"})
	must(t, err)
	all := []person{{trio.Alpha, t, ctx}, {trio.Bravo, t, ctx}, {trio.Charlie, t, ctx}}
	for _, p := range all {
		must(t, p.Up(ctx))
		t.Cleanup(func() { p.Kill() })
	}
	for i, p := range all {
		p.poll("a login", func() (bool, error) {
			_, err := p.CLI(ctx, scenario.UserPassword+"\n", "login", trio.People[i], "--password-file", "-")
			return err == nil, err
		})
	}
	for _, p := range all {
		p.poll("all keys", func() (bool, error) {
			out, err := p.CLI(ctx, "", "--json", "user", "list")
			return strings.Count(out, `"has_keys":true`) == len(all), err
		})
	}
	return all[0], all[1], all[2]
}

func (p person) poll(what string, done func() (bool, error)) {
	p.t.Helper()
	must(p.t, scenario.Poll(p.ctx, what+" at "+p.Name, done))
}

func (p person) run(args ...string) string {
	p.t.Helper()
	out, err := p.CLI(p.ctx, "", args...)
	must(p.t, err)
	return out
}

// until repeats a command until it prints something.
func (p person) until(want string, args ...string) (out string) {
	p.t.Helper()
	err := scenario.Poll(p.ctx, want+" at "+p.Name, func() (_ bool, err error) {
		out, err = p.CLI(p.ctx, "", args...)
		return strings.Contains(out, want), err
	})
	if err != nil {
		p.t.Fatalf("%v\n%s", err, out)
	}
	return out
}

// has waits for a text in a conversation, and returns its id.
func (p person) has(in, text string) string {
	p.t.Helper()
	var list wire.Messages
	at := -1
	p.poll(text, func() (bool, error) {
		out, err := p.CLI(p.ctx, "", "--json", "--rooms", "inbox", "list", in)
		if err != nil {
			return false, err
		}
		err = json.Unmarshal([]byte(out), &list)
		at = slices.IndexFunc(list.Messages, func(m wire.Message) bool { return m.Words() == text })
		return at >= 0, err
	})
	return list.Messages[at].ID
}

func (p person) refused(want string, args ...string) {
	p.t.Helper()
	if _, err := p.CLI(p.ctx, "", args...); err == nil || !strings.Contains(err.Error(), want) {
		p.t.Errorf("%v: %v, want %q", args, err, want)
	}
}

const convoy = "group:Convoy"

func TestByCommand(t *testing.T) {
	t.Parallel()
	alice, bob, carol := three(t)
	alice.run("group", "create", "Convoy", "bob", "carol")
	alice.run("send", convoy, "we leave at six")
	own, theirs := alice.has(convoy, "we leave at six"), bob.has(convoy, "we leave at six")
	bob.run("message", "reply", theirs, "@Carol drives")
	bob.run("message", "react", theirs, "+1")
	alice.run("message", "edit", own, "we leave at seven")
	carol.until("we leave at seven (edited) (+1 ×1)", "inbox", "list", convoy)
	t.Log(carol.until("reply to    alice: we leave at seven\nmentions    carol", "message", "show", carol.has(convoy, "@Carol drives")))
	bob.refused("exit status 7: outrider: only your own texts can be edited", "message", "edit", theirs, "never")
	bob.refused("exit status 2", "message", "react", theirs)
	bob.run("message", "star", theirs)
	bob.until("(starred)", "message", "starred")
	alice.run("recall", own)
	carol.until("@Carol drives (reply to a message that is not here)", "inbox", "list", convoy)
	bob.until("no message has a star", "message", "starred")

	alice.run("send", convoy, "--ask-ack", "move")
	order := alice.has(convoy, "move")
	bob.run("message", "acknowledge", bob.has(convoy, "move"))
	t.Log(alice.until("no answer   carol\nanswered    bob", "message", "show", order))
	if out := alice.run("message", "again", order, "-p", "flash"); strings.Count(out, "\n") != 1 || !strings.Contains(out, "alice > carol") {
		t.Error(out)
	}
	carol.run("message", "ack", carol.has("alice", "move"))
	alice.until("move (acknowledged by 2 of 2)", "inbox", "list", convoy)

	carol.run("inbox", "mute", convoy)
	carol.run("inbox", "pin", convoy)
	if out := carol.run("inbox", "list"); !strings.HasPrefix(strings.Split(out, "\n")[1], "room:Convoy (pinned, muted)") {
		t.Error(out)
	}
	carol.run("inbox", "block", "alice")
	carol.run("inbox", "decline", convoy)
	carol.until("no conversations yet", "inbox", "list")
	t.Log(carol.until("blocked", "inbox", "marks"))
	carol.refused("unblock them first", "send", "alice", "hello")
	alice.until("carol left", "group", "show", "Convoy")
	carol.run("inbox", "block", "alice", "--undo")
	carol.run("message", "delete", carol.has("alice", "move"))
	if out := carol.run("inbox", "list", "alice"); out != "" {
		t.Error(out)
	}
}

func TestInTheArchive(t *testing.T) {
	t.Parallel()
	alice, keeper, carol := three(t)
	_, err := alice.CLI(alice.ctx, scenario.AdminPassword+"\n", "config", "push", "default", "--compliance", "bob", "--admin-password-file", "-")
	must(t, err)
	for name, p := range map[string]person{"alice": alice, "bob": keeper, "carol": carol} {
		_, err := p.API.Login(p.ctx, name, scenario.UserPassword)
		must(t, err)
		p.poll("the archive", func() (bool, error) {
			var v struct{ Readers []any }
			err := p.API.Do(p.ctx, "GET", "/v1/archive", nil, &v)
			return len(v.Readers) == 1, err
		})
	}
	out, seen := t.TempDir(), 0
	next := func(want compliance.MsgType) (r *compliance.Record) {
		t.Helper()
		keeper.poll("the next record", func() (bool, error) {
			if _, err := keeper.CLI(keeper.ctx, scenario.UserPassword+"\n", "compliance", "run", "bob", "--out", out, "--password-file", "-", "--once"); err != nil {
				return false, err
			}
			text, _ := os.ReadFile(filepath.Join(out, "receivedMessages.log")) // none before the first record
			lines := slices.Collect(strings.Lines(string(text)))
			if len(lines) > seen {
				r, err = compliance.Parse([]byte(strings.TrimSpace(lines[seen])))
			}
			return r != nil, err
		})
		if seen++; r.MsgType != want || r.Outrider.Original != "" {
			t.Fatalf("record %d is %+v, want %d", seen, r, want)
		}
		return r
	}
	alice.run("group", "create", "Convoy", "carol")
	group := next(compliance.TypeCreateRoom).VGroupID
	alice.run("send", convoy, "--ask-ack", "move")
	first, theirs := next(compliance.TypeText), carol.has(convoy, "move")
	check := func(r *compliance.Record, good bool) {
		t.Helper()
		if line, _ := r.Encode(); !good {
			t.Errorf("%s", line)
		}
	}
	check(first, first.Outrider.AskAck)
	carol.run("message", "acknowledge", theirs)
	r := next(compliance.TypeEdit)
	check(r, r.Edit.Type == "acknowledgement" && r.Edit.OriginalMessageID == first.MessageID && r.Sender == "carol" && r.Receiver == "alice")
	direct := r.VGroupID
	carol.run("message", "reply", theirs, "@alice wilco")
	reply := next(compliance.TypeText)
	check(reply, reply.Outrider.ReplyTo == first.MessageID && slices.Equal(reply.Outrider.Mentions, []string{first.Outrider.From}))
	carol.run("message", "edit", carol.has(convoy, "@alice wilco"), "unable")
	r = next(compliance.TypeEdit)
	check(r, r.Edit.Type == "text" && *r.Edit.Text == "unable" && r.Edit.OriginalMessageID == reply.MessageID && r.VGroupID == group)
	carol.run("message", "star", theirs)
	r = next(compliance.TypeAttributes)
	check(r, slices.Equal(r.Control.Attributes, []compliance.Attribute{{IsStarred: true, MsgID: first.MessageID}}) && r.VGroupID == group)
	carol.run("inbox", "pin", "alice")
	r = next(compliance.TypePrivate)
	check(r, *r.Control.Pinned && r.VGroupID == direct && r.Sender == "carol")
	carol.run("message", "delete", theirs)
	r = next(compliance.TypeRecall)
	check(r, !*r.Control.IsRecall && r.Control.MsgID == first.MessageID && r.Sender == "carol" && r.VGroupID == group)
	alice.run("recall", alice.has(convoy, "move"))
	r = next(compliance.TypeRecall)
	check(r, *r.Control.IsRecall && r.Control.MsgID == first.MessageID && r.Sender == "alice" && r.VGroupID == group)

	keeper.run("compliance", "verify", out)
	table := filepath.Join(t.TempDir(), "all.csv")
	keeper.run("compliance", "export", out, "--format", "csv", "--to", table)
	text, err := os.ReadFile(table)
	must(t, err)
	for _, word := range []string{"acknowledgement", "edit", "star", "pin", "delete", "recall"} {
		if !strings.Contains(string(text), ","+word+",") {
			t.Errorf("no row of the type %s:\n%s", word, text)
		}
	}
}
