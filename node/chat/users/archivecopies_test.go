package users

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/node/chat/internal/chat"
)

// offer gives the archive all copies with their spare keys.
func (f *fakeFeed) offer(t *testing.T) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	inbox := f.archive.session().archiveInbox
	if _, err := inbox.Describe(f.descriptions); err != nil {
		return err
	}
	return inbox.OpenWithKeys(t.Context(), bundle.ID{1}, f.messages, f.keys)
}

func TestACopyThatOpensTwiceStillAwaitsItsFile(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		feed := p.a.feed(dk, p.da)
		feed.always.Store(true)
		p.nameEverywhere(dk.user)
		dk.unlock() // brings the user's key
		p.settle()
		m := must(p.da.session().SendFile(t.Context(), chat.FileDraft{To: with(p.bob.id), Name: "photo"}, bytes.NewReader(make([]byte, 100_000))))
		synctest.Wait()
		sent := must(p.da.session().parts.Hist.Get(m.ID))
		wantState := func(after string, want chat.CopyState) {
			t.Helper()
			synctest.Wait()
			if got := must(dk.session().archiveInbox.States([]chat.CopyID{chat.CopyID(sent.Sealed.ID[:])}))[0]; got != want {
				t.Errorf("state after %s = %d, want %d", after, got, want)
			}
		}
		if err := feed.offer(t); err != nil {
			t.Fatal(err)
		}
		wantState("the spare key", chat.CopyAwaitsFile)
		for range 2 { // the archive watches the message's tag once it has the epoch
			giveOnly(p.a, dk.node, func(id bundle.ID) bool { return id != sent.Blob().ID })
			p.rest(time.Minute)
		}
		if dk.session().parts.Epochs.Ring.EpochTags(sent.Sealed.Epoch) == nil {
			t.Fatal("the archive lacks the epoch, want it held")
		}
		wantState("the epoch and the original", chat.CopyAwaitsFile)
		give(p.a, dk.node)
		wantState("the file", chat.CopyTaken)
		if got := slices.DeleteFunc(dk.queue(t), func(e chat.ArchiveEntry) bool { return e.File == nil }); len(got) != 1 {
			t.Errorf("the file has %d entries, want 1", len(got))
		}
	})
}

func TestACopyIsArchivedDespiteACrash(t *testing.T) {
	for step, cut := 1, true; cut; step++ {
		archived(t, func(t *testing.T, p *pair, dk *device) {
			feed := p.a.feed(dk, p.da)
			p.nameEverywhere(dk.user)
			dk.unlock() // brings the user's key
			p.settle()
			p.a.hide(dk.user)
			p.da.text(p.bob, "x")
			synctest.Wait()
			n := dk.node
			n.change(func() { n.crashAt = n.steps + step })
			_ = feed.offer(t) // it fails in the crash
			n.change(func() { cut = n.crashed })
			n.restart()
			feed.deliver(t)
			entry := wantArchivedOnce(t, dk, "x")
			if err := dk.session().ArchiveDone(t.Context(), []chat.MessageID{entry.ID}, chat.ArchiveHead{}); err != nil {
				t.Fatal(err)
			}
			feed.deliver(t)
			if got := dk.queue(t); len(got) != 0 {
				t.Errorf("after the archiver has written it, the queue has %+v, want nothing", got)
			}
		})
	}
}
