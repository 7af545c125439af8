// Package talk tests users' actions on messages between real nodes: on the command line, in
// the web app, and as recorded in the archive.
package talk

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/offline/compliance"
)

func TestMain(m *testing.M) {
	rig.Options.Flags = map[string]any{"js-flags": "--expose-gc", "enable-precise-memory-info": true} // for BenchmarkPage
	rig.Main(m)
}

const convoy = "group:Convoy"

func TestByCommand(t *testing.T) {
	t.Parallel()
	alice, bob, carol := rig.Three(t)
	alice.Run("group", "create", "Convoy", "bob", "carol")
	alice.Run("send", convoy, "we leave at six")
	own, theirs := alice.Has(convoy, "we leave at six"), bob.Has(convoy, "we leave at six")
	bob.Run("message", "reply", theirs, "@Carol drives")
	bob.Run("message", "react", theirs, "+1")
	alice.Run("message", "edit", own, "we leave at seven")
	carol.Until("we leave at seven (edited) (+1 ×1)", "inbox", "list", convoy)
	t.Log(carol.Until("reply to    alice: we leave at seven\nmentions    carol", "message", "show", carol.Has(convoy, "@Carol drives")))
	bob.Refused("exit status 7: outrider: only your own texts can be edited", "message", "edit", theirs, "never")
	bob.Refused("exit status 2", "message", "react", theirs)
	bob.Run("message", "star", theirs)
	bob.Until("(starred)", "message", "starred")
	alice.Run("recall", own)
	carol.Until("@Carol drives (reply to a message that is not here)", "inbox", "list", convoy)
	bob.Until("no starred messages", "message", "starred")

	alice.Run("send", convoy, "--ask-ack", "move")
	order := alice.Has(convoy, "move")
	bob.Run("message", "acknowledge", bob.Has(convoy, "move"))
	t.Log(alice.Until("no answer   carol\nanswered    bob", "message", "show", order))
	if out := alice.Run("message", "again", order, "-p", "flash"); strings.Count(out, "\n") != 1 || !strings.Contains(out, "alice > carol") {
		t.Error(out)
	}
	carol.Run("message", "ack", carol.Has("alice", "move"))
	alice.Until("move (acknowledged by 2 of 2)", "inbox", "list", convoy)

	carol.Run("inbox", "mute", convoy)
	carol.Run("inbox", "pin", convoy)
	if out := carol.Run("inbox", "list"); !strings.HasPrefix(strings.Split(out, "\n")[1], "room:Convoy (pinned, muted)") {
		t.Error(out)
	}
	carol.Run("inbox", "block", "alice")
	carol.Run("inbox", "decline", convoy)
	carol.Until("no conversations yet", "inbox", "list")
	t.Log(carol.Until("blocked", "inbox", "marks"))
	carol.Refused("unblock them first", "send", "alice", "hello")
	alice.Until("carol left", "group", "show", "Convoy")
	carol.Run("inbox", "block", "alice", "--undo")
	carol.Run("message", "delete", carol.Has("alice", "move"))
	if out := carol.Run("inbox", "list", "alice"); out != "" {
		t.Error(out)
	}
}

func TestInTheArchive(t *testing.T) {
	t.Parallel()
	alice, keeper, carol := rig.Three(t)
	_, err := alice.CLI(alice.Ctx, scenario.AdminPassword+"\n", "config", "push", "default", "--compliance", "bob", "--admin-password-file", "-")
	rig.Must(t, err)
	for name, p := range map[string]rig.Person{"alice": alice, "bob": keeper, "carol": carol} {
		_, err := p.API.Login(p.Ctx, name, scenario.UserPassword)
		rig.Must(t, err)
		p.Poll("the archive", func() (bool, error) {
			var v struct{ Readers []any }
			err := p.API.Do(p.Ctx, "GET", "/v1/archive", nil, &v)
			return len(v.Readers) == 1, err
		})
	}
	out, seen := t.TempDir(), 0
	next := func(want compliance.MsgType) (r *compliance.Record) {
		t.Helper()
		keeper.Poll("the next record", func() (bool, error) {
			if _, err := keeper.CLI(keeper.Ctx, scenario.UserPassword+"\n", "compliance", "run", "bob", "--out", out, "--password-file", "-", "--once"); err != nil {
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
	alice.Run("group", "create", "Convoy", "carol")
	group := next(compliance.TypeCreateRoom).VGroupID
	alice.Run("send", convoy, "--ask-ack", "move")
	first, theirs := next(compliance.TypeText), carol.Has(convoy, "move")
	check := func(r *compliance.Record, good bool) {
		t.Helper()
		if line, _ := r.Encode(); !good {
			t.Errorf("%s", line)
		}
	}
	check(first, first.Outrider.AskAck)
	carol.Run("message", "acknowledge", theirs)
	r := next(compliance.TypeEdit)
	check(r, r.Edit.Type == "acknowledgement" && r.Edit.OriginalMessageID == first.MessageID && r.Sender == "carol" && r.Receiver == "alice")
	direct := r.VGroupID
	carol.Run("message", "reply", theirs, "@alice wilco")
	reply := next(compliance.TypeText)
	check(reply, reply.Outrider.ReplyTo == first.MessageID && slices.Equal(reply.Outrider.Mentions, []string{first.Outrider.From}))
	carol.Run("message", "edit", carol.Has(convoy, "@alice wilco"), "unable")
	r = next(compliance.TypeEdit)
	check(r, r.Edit.Type == "text" && *r.Edit.Text == "unable" && r.Edit.OriginalMessageID == reply.MessageID && r.VGroupID == group)
	carol.Run("message", "star", theirs)
	r = next(compliance.TypeAttributes)
	check(r, slices.Equal(r.Control.Attributes, []compliance.Attribute{{IsStarred: true, MsgID: first.MessageID}}) && r.VGroupID == group)
	carol.Run("inbox", "pin", "alice")
	r = next(compliance.TypePrivate)
	check(r, *r.Control.Pinned && r.VGroupID == direct && r.Sender == "carol")
	carol.Run("message", "delete", theirs)
	r = next(compliance.TypeRecall)
	check(r, !*r.Control.IsRecall && r.Control.MsgID == first.MessageID && r.Sender == "carol" && r.VGroupID == group)
	alice.Run("recall", alice.Has(convoy, "move"))
	r = next(compliance.TypeRecall)
	check(r, *r.Control.IsRecall && r.Control.MsgID == first.MessageID && r.Sender == "alice" && r.VGroupID == group)

	keeper.Run("compliance", "verify", out)
	table := filepath.Join(t.TempDir(), "all.csv")
	keeper.Run("compliance", "export", out, "--format", "csv", "--to", table)
	text, err := os.ReadFile(table)
	rig.Must(t, err)
	for _, word := range []string{"acknowledgement", "edit", "star", "pin", "delete", "recall"} {
		if !strings.Contains(string(text), `,"`+word+`",`) {
			t.Errorf("no row of the type %s:\n%s", word, text)
		}
	}
}
