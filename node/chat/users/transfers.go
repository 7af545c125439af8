package users

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/say"
)

// transfers implements chat.Transfers: it reports and changes the schedules of file transfers.
type transfers struct {
	base
	arch     *epochs.Archive
	screens  *delivery.Screens
	outbox   *delivery.Outbox
	views    *views
	messages *messages
}

var (
	errNoSchedules = errors.New("chat: the agent does not support transfer schedules")
	errNoFile      = &chat.Plain{Text: "that message has no file", Is: chat.ErrNotFound}
)

// setInitialSchedule sets a new file's transfer schedule before any part of it can be sent.
func setInitialSchedule(ctx context.Context, agent chat.Agent, f *history.FileRecord, r steer.Rule) error {
	if r == (steer.Rule{}) {
		return nil
	}
	scheduler, ok := agent.(chat.Helm)
	if !ok {
		return errNoSchedules
	}
	return scheduleFileAndWhole(ctx, scheduler, f, r.Change())
}

// scheduleFileAndWhole changes a file's transfer schedule. If the file is sent as a delta (the
// differences from an earlier version), it also changes the schedule of the whole file, which
// may replace the delta.
func scheduleFileAndWhole(ctx context.Context, scheduler chat.Helm, f *history.FileRecord, c steer.Change) error {
	err := scheduler.Steer(ctx, f.Root, c)
	if err == nil && f.Done && !f.WholeRoot.IsZero() {
		c.Radio = nil // the sender approved radio time only for the delta
		err = scheduler.Steer(ctx, f.WholeRoot, c)
	}
	return err
}

func (tr *transfers) Transfer(ctx context.Context, id chat.MessageID) (chat.Transfer, error) {
	return tr.withFile(ctx, id, func(context.Context, chat.Helm, *history.Record) error { return nil })
}

// withFile runs the function on a message that has a file, and returns the transfer's resulting
// status.
func (tr *transfers) withFile(ctx context.Context, id chat.MessageID, do func(context.Context, chat.Helm, *history.Record) error) (t chat.Transfer, err error) {
	scheduler, ok := tr.Cfg.Agent.(chat.Helm)
	if !ok {
		return t, errNoSchedules
	}
	_, err = tr.messages.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		if err := tr.messages.alive(r); err != nil {
			return err
		}
		if r.File == nil {
			return errNoFile
		}
		if err := do(ctx, scheduler, r); err != nil {
			return err
		}
		t = tr.views.transfer(ctx, scheduler, r)
		return nil
	})
	return t, err
}

func (tr *transfers) Steer(ctx context.Context, id chat.MessageID, c steer.Change) (chat.Transfer, error) {
	var apply func() error
	t, err := tr.withFile(ctx, id, func(ctx context.Context, scheduler chat.Helm, r *history.Record) error {
		if tr.views.transfer(ctx, scheduler, r).Done {
			return notNow("the file has arrived; there is nothing left to schedule")
		}
		if c.Radio != nil && !sentHere(r) {
			return notNow("only the sender of a file can allow it on a packet radio")
		}
		if cancels(c) && sentHere(r) {
			return tr.outbox.Recall(ctx, r)
		}
		if c.Way != nil && r.File.Held { // a reader's request must not override the sender's choice
			if err := tr.views.fileWaits.EndHold(ctx, r.File.Root); err != nil {
				return err
			}
		}
		file := *r.File
		apply = func() error { return tr.reschedule(ctx, scheduler, &file, c) }
		return nil
	})
	if err != nil || apply == nil {
		return t, err
	}
	applyErr := apply()
	return tr.withFile(ctx, id, func(_ context.Context, _ chat.Helm, r *history.Record) error {
		tr.views.files.Changed(r.Msg)
		tr.screens.Changed(r)
		return applyErr
	})
}

// reschedule changes a file's schedule, and deletes the chunks of a cancelled download. It waits
// for the disk, so the caller must not hold the session's lock.
func (tr *transfers) reschedule(ctx context.Context, scheduler chat.Helm, f *history.FileRecord, c steer.Change) error {
	if err := scheduleFileAndWhole(ctx, scheduler, f, c); err != nil || !cancels(c) {
		return err
	}
	if tr.views.blobComplete(f.Root) { // it has just completed, and another user may need it
		return scheduler.Steer(ctx, f.Root, steer.Change{State: new(steer.Going)})
	}
	return tr.Cfg.Blobs.Drop(ctx, f.Root)
}

func cancels(c steer.Change) bool { return c.State != nil && *c.State == steer.Cancelled }

func sentHere(r *history.Record) bool { return r.Out && !r.Synced }

// blobComplete reports whether all of a blob is on this node.
func (vw *views) blobComplete(root blob.Root) bool {
	have, total, err := vw.Cfg.Blobs.Progress(root)
	return err == nil && have >= total
}

// nodesLackingFile returns, for each recipient who has not confirmed an outgoing file, that
// recipient's nodes.
func (vw *views) nodesLackingFile(r *history.Record) (nodes [][]identity.NodeID) {
	users, states := vw.people.Others(r.To()), r.States()
	if len(states) > 0 { // once encrypted, only its actual recipients count
		users = slices.DeleteFunc(r.People(), func(u identity.UserID) bool { return states[u] != "" })
	}
	for _, user := range users {
		user = cmp.Or(user, r.In)
		if user != vw.User {
			nodes = append(nodes, vw.Cfg.Roster.NodesOf(user))
		}
	}
	return nodes
}

// transfer returns the status of a file's transfer, with the sentences that explain it.
func (vw *views) transfer(ctx context.Context, scheduler chat.Helm, r *history.Record) chat.Transfer {
	t := chat.Transfer{NodeName: vw.Cfg.Roster.NodeName}
	if r.File == nil { // recalled
		t.Rule.State = steer.Cancelled
		return t
	}
	f, _ := content.ParseFile(r.File.Body) // it parsed when it was stored
	if sentHere(r) {
		to := vw.nodesLackingFile(r)
		t.Course, t.Done = scheduler.Going(ctx, f.Seal.Blob, to), len(to) == 0
	} else {
		author := r.By()
		if r.Synced {
			author = vw.User
		}
		t.Course, t.Done = scheduler.Coming(ctx, f.Seal.Blob, vw.Cfg.Roster.NodesOf(author)), vw.blobComplete(r.File.Root) && !r.File.Lacks
	}
	nodes := func(code string, ids []identity.NodeID) {
		var names []string
		for _, id := range ids {
			names = append(names, t.NodeName(id))
		}
		slices.Sort(names)
		if len(names) > 0 {
			t.Facts = append(t.Facts, toldWith(code, args{"nodes": names}))
		}
	}
	nodes("file_liars", t.Liars)
	if t.Done {
		t.Course = chat.Course{Rule: t.Rule, Liars: t.Liars}
		return t
	}
	nodes("file_held", t.Holding)
	if code := map[steer.Way]string{steer.NotOverRadio: "file_not_radio", steer.OnlyByStick: "file_stick"}[t.Rule.Way]; code != "" {
		t.Facts = append(t.Facts, told(code))
	}
	if !t.Rule.Hours.Always() {
		t.Facts = append(t.Facts, toldWith("file_hours", args{"hours": t.Rule.Hours.String()}))
	}
	if sentHere(r) {
		t.Facts = append(t.Facts, vw.relayFacts(r)...)
	}
	obstacle, _, held := waitSentences(vw.baseView(r).Reason)
	if held {
		t.Forecast = nil
	}
	switch f := t.Forecast; {
	case held && obstacle.Code != waitCodes[content.WaitStopped]:
		t.Due = obstacle
	case t.Rule.State == steer.Paused:
		t.Due = told("file_paused")
	case t.Rule.State == steer.Cancelled:
		t.Due = told("file_cancelled")
	case held:
		t.Due = obstacle
	case t.ByRadio > 0 && !t.Confirmed && t.Rule.Way.Takes(steer.Cable) && vw.goesByCore(r):
		t.Due = toldWith("file_by_core", args{"left_s": int64(t.ByRadio / time.Second)})
	case t.ByRadio > 0 && !t.Confirmed:
		left := args{"left_s": int64(t.ByRadio / time.Second)}
		t.Due = toldWith("file_unconfirmed", left)
		if t.ByRadio > r.Left(vw.Elapsed()) {
			t.Facts = append(t.Facts, toldWith("file_too_late", left))
		}
	case f != nil && f.In > r.Left(vw.Elapsed()):
		t.Due = toldWith("file_too_late", args{"left_s": int64(f.In / time.Second)})
	case f != nil && f.Contacts > 0:
		t.Due = toldWith("file_due_contacts", args{"left_s": int64(f.In / time.Second), "n": f.Contacts})
	case f != nil:
		t.Due = toldWith("file_due", args{"left_s": int64(f.In / time.Second)})
	case t.Stalled > 0:
		t.Facts = append(t.Facts, toldWith("file_stalled", args{"age_s": int64(t.Stalled / time.Second)}))
	case t.Left > 0 && len(t.Holding) == 0 && t.Rule.Way != steer.OnlyByStick:
		code := "file_due_unknown"
		if vw.onChannel(r) && t.Rule.Way.Takes(steer.Radio) {
			code = "file_relayed"
		}
		t.Facts = append(t.Facts, told(code))
	}
	return t
}

// fileFacts adds to w when a file is expected to arrive, and what delays it.
func (vw *views) fileFacts(ctx context.Context, w *chat.Why, r *history.Record) {
	obstacle, todo, held := waitSentences(w.Message.Reason)
	if held {
		w.Next, w.Todo = obstacle, todo
	}
	if obstacle.Code == waitCodes[content.WaitLost] {
		w.Summary, w.Next = obstacle, say.Sentence{}
		return
	}
	if w.Message.State == chat.StateAtNode && (held || w.Message.Reason.Code == "file_underway") {
		w.Summary = told("file_announced")
	}
	scheduler, ok := vw.Cfg.Agent.(chat.Helm)
	if !ok || r.File == nil || w.Message.File == nil || r.State == chat.StateFailed {
		return
	}
	t := vw.transfer(ctx, scheduler, r)
	w.Facts = append(w.Facts, t.Facts...)
	switch {
	case t.Due.Code != "":
		w.Next = t.Due
	case !held && w.Message.State == chat.StateAtNode && (t.Left > 0 || w.Message.Reason.Code == "file_underway"):
		w.Next = told("file_next") // the wait is for the file, not for the reader to log in
	}
}
