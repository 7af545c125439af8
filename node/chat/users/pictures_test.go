package users

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat/internal/chat"
)

// A schedulingAgent treats every contact as a radio.
type schedulingAgent struct{ agent }

func (n *node) agent() chat.Agent {
	if n.schedules != nil {
		return schedulingAgent{agent{n}}
	}
	return agent{n}
}

func (a schedulingAgent) Steer(_ context.Context, root blob.Root, c steer.Change) error {
	a.n.change(func() {
		a.n.schedules[root] = c.On(a.n.schedules[root])
		a.n.blobs[root].limit = 1 << 20
		if !a.n.schedules[root].Way.Takes(steer.Radio) {
			a.n.blobs[root].limit = 1
		}
	})
	return nil
}

func (a schedulingAgent) Coming(_ context.Context, d blob.Descriptor, _ []identity.NodeID) (c chat.Course) {
	a.n.change(func() { c.Rule = a.n.schedules[d.Root] })
	return c
}

func (a schedulingAgent) Going(ctx context.Context, d blob.Descriptor, _ [][]identity.NodeID) chat.Course {
	return a.Coming(ctx, d, nil)
}

func (d *device) useSchedules() {
	for _, n := range d.node.w.nodes {
		n.slowestHop.Store(9600)
	}
	d.node.schedules = map[blob.Root]steer.Rule{}
	d.node.restart()
}

var picture = noise(200_000)

func pictureDraft(to identity.Conversation) chat.FileDraft {
	return chat.FileDraft{To: to, Name: "ford.png", MediaType: "image/png", ReducedCopy: "small", OnRequest: true}
}

func (d *device) sendPicture(draft chat.FileDraft) (chat.Message, error) {
	return d.session().SendFile(d.node.w.t.Context(), draft, bytes.NewReader(picture))
}

func (d *device) pictures() *transfers { return d.talk().Transfers().(*transfers) }

func (d *device) fileNamed(t *testing.T, name string) chat.Message {
	t.Helper()
	files := d.files()
	i := slices.IndexFunc(files, func(m chat.Message) bool { return m.File.Name == name })
	if i < 0 {
		t.Fatalf("%s has %d files, want %s among them", d.user.name, len(files), name)
	}
	return files[i]
}

func TestPictureWaitsForARequest(t *testing.T) {
	for name, members := range map[string]int{"small room": 3, "large room": 10} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, members, func(t *testing.T, q *squad) {
				a, b := q.one("A"), q.one("B")
				a.useSchedules()
				draft := pictureDraft(must(a.talk().Items().Everybody(t.Context())))
				draft.Precedence = bundle.Flash
				sent := must(a.sendPicture(draft))
				q.settle()
				q.settle()
				small, full := b.fileNamed(t, "ford-reduced.jpg"), b.fileNamed(t, "ford.png")
				if got := string(readAll(t, b.session(), small.ID)); got != "small" || !small.File.Reduced || small.Precedence != bundle.Flash {
					t.Errorf("copy = %q, reduced %t, %v; want small, true and FLASH", got, small.File.Reduced, small.Precedence)
				}
				if full.File.Complete || full.File.Reduced || full.Precedence != bundle.Routine {
					t.Errorf("picture = %+v, %v; want it incomplete, not reduced and ROUTINE", full.File, full.Precedence)
				}
				a.wantReason(t, sent.ID, chat.Reason{Code: "file_on_request", Name: "A"})
				b.wantReason(t, full.ID, chat.Reason{Code: "file_on_request", Name: "A"})
				if _, err := b.pictures().Request(t.Context(), small.ID); !errors.Is(err, chat.ErrState) {
					t.Errorf("request for the copy: got %v, want ErrState", err)
				}

				must(b.pictures().Request(t.Context(), full.ID))
				b.node.restart()
				a.node.restart()
				for range 3 {
					q.rest(15 * time.Second)
					q.among("AB")
				}
				if !bytes.Equal(readAll(t, b.session(), full.ID), picture) {
					t.Error("after the request B has another file, want the picture")
				}
				if got := a.message(sent.ID); got.State == chat.StateDelivered || got.Reason.Code == "file_on_request" {
					t.Errorf("while C lacks it: state %s, reason %q; want it undelivered and released", got.State, got.Reason.Code)
				}
			})
		})
	}
}

func TestSenderSeesThatAPictureLacksItsCopy(t *testing.T) {
	size := uint64(len(picture))
	for name, c := range map[string]struct {
		draft chat.FileDraft
		want  bool
	}{
		"no copy":     {chat.FileDraft{ReduceFromBytes: size}, true},
		"shared blob": {chat.FileDraft{ReduceFromBytes: size, ContentID: "hash"}, true},
		"small":       {chat.FileDraft{ReduceFromBytes: size + 1}, false},
		"copy":        {chat.FileDraft{ReduceFromBytes: size, ReducedCopy: "small"}, false},
		"fast path":   {chat.FileDraft{}, false},
	} {
		scene(t, func(t *testing.T, p *pair) {
			c.draft.To, c.draft.Name = with(p.bob.id), "ford.png"
			sent := must(p.da.sendPicture(c.draft))
			p.a.restart()
			if later := p.da.message(sent.ID); sent.File.NotReduced != c.want || later.File.NotReduced != c.want {
				t.Errorf("%s: not reduced = %t, and %t after a restart; want %t", name, sent.File.NotReduced, later.File.NotReduced, c.want)
			}
		})
	}
}

func TestRequestDoesNotOverrideTheSendersSchedule(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.da.useSchedules()
		sent := must(p.da.sendPicture(pictureDraft(with(p.bob.id))))
		must(p.da.pictures().Steer(t.Context(), sent.ID, steer.Change{Way: new(steer.OnlyByStick)}))
		p.settle()
		must(p.db.pictures().Request(t.Context(), p.db.fileNamed(t, "ford.png").ID))
		for range 3 {
			p.rest(15 * time.Second)
			p.settle()
		}
		if got := must(p.da.pictures().Transfer(t.Context(), sent.ID)).Rule.Way; got != steer.OnlyByStick {
			t.Errorf("way = %v, want only-by-stick", got)
		}
	})
}

func TestPictureAndCopyAreRecalledTogether(t *testing.T) {
	for _, recalled := range []string{"ford.png", "ford-reduced.jpg"} {
		scene(t, func(t *testing.T, p *pair) {
			p.da.useSchedules()
			must(p.da.sendPicture(pictureDraft(with(p.bob.id))))
			p.settle()
			must(p.da.session().Recall(t.Context(), p.da.fileNamed(t, recalled).ID))
			p.settle()
			if got := len(p.da.files()) + len(p.db.files()); got != 0 {
				t.Errorf("after recalling %s: %d files are left, want 0", recalled, got)
			}
		})
	}
}

func TestCancellingAPictureKeepsItsCopy(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.da.useSchedules()
		sent := must(p.da.sendPicture(pictureDraft(with(p.bob.id))))
		p.settle()
		must(p.da.pictures().Steer(t.Context(), sent.ID, steer.Change{State: new(steer.Cancelled)}))
		p.settle()
		if files := p.db.files(); len(files) != 1 || !files[0].File.Reduced {
			t.Errorf("the reader has %+v, want only the copy", files)
		}
	})
}

func TestUnrequestedPictureIsNoFailure(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.da.useSchedules()
		draft := pictureDraft(with(p.bob.id))
		draft.TTL = 6 * time.Hour
		sent := must(p.da.sendPicture(draft))
		for range 3 {
			p.rest(5 * time.Minute)
			p.settle()
		}
		var submitted []bundle.Bundle
		p.a.change(func() { p.a.submitted = &submitted })
		for range 5 {
			p.rest(time.Hour)
			p.settle()
		}
		if len(submitted) > 0 {
			t.Errorf("the sender submitted %d bundles while the picture waited, want none", len(submitted))
		}
		p.rest(2 * time.Hour)
		p.da.wantState(sent.ID, chat.StateExpired)
		for _, m := range must(p.da.session().Failures(t.Context())) {
			if m.ID == sent.ID {
				t.Error("the picture is among the failures, want it left out")
			}
		}
	})
}

func TestFileThatNeverArrivedExpiresUndelivered(t *testing.T) {
	for _, lateReceipt := range []bool{false, true} {
		scene(t, func(t *testing.T, p *pair) {
			p.da.useSchedules()
			draft := pictureDraft(with(p.bob.id))
			draft.TTL = time.Hour
			sent := must(p.da.sendPicture(draft))
			must(p.da.pictures().Steer(t.Context(), sent.ID, steer.Change{Way: new(steer.OnlyByStick)}))
			p.settle()
			p.rest(50 * time.Minute)
			must(p.db.session().Read(t.Context(), p.db.fileNamed(t, "ford.png").ID))
			if !lateReceipt {
				p.settle()
			}
			p.rest(15 * time.Minute)
			p.settle()
			p.da.wantState(sent.ID, chat.StateExpired)
			failures := must(p.da.session().Failures(t.Context()))
			if !slices.ContainsFunc(failures, func(m chat.Message) bool { return m.ID == sent.ID }) {
				t.Errorf("late receipt %t: %d failures, want the file among them", lateReceipt, len(failures))
			}
		})
	}
}

func TestNoPictureWaitsInARoomThatBurns(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		q.create(false, "B")
		for _, burn := range []uint32{0, 30} {
			q.do("A", set(room.Edit{Burn: new(burn), Title: new(fmt.Sprint("burn ", burn))}))
			if _, got, err := q.one("A").pictures().PathOfFiles(q.in); got != (burn == 0) || err != nil {
				t.Errorf("burn timer of %d s: can request = %t (%v), want %t", burn, got, err, burn == 0)
			}
		}
	})
}

func TestReleasedBlobIsNotUsedForAnotherHeldPicture(t *testing.T) {
	inNetwork(t, 4, func(t *testing.T, q *squad) {
		a := q.one("A")
		a.useSchedules()
		send := func(to string) chat.Message {
			draft := pictureDraft(with(q.one(to).user.id))
			draft.ContentID = "hash"
			return must(a.sendPicture(draft))
		}
		toB, toC := send("B"), send("C")
		must(a.pictures().Steer(t.Context(), toB.ID, steer.Change{Way: new(steer.AnyWay)}))
		if got := a.message(toC.ID).Reason.Code; got == "file_on_request" {
			t.Errorf("the other message of a released blob has the reason %q, want another", got)
		}
		if got := must(a.pictures().Transfer(t.Context(), send("D").ID)).Rule.Way; got != steer.NotOverRadio {
			t.Errorf("a later message has the way %v, want not-over-radio", got)
		}
	})
}

func TestRepeatedPictureIsSentOnce(t *testing.T) {
	for _, contentID := range []string{"", "hash"} {
		scene(t, func(t *testing.T, p *pair) {
			p.da.useSchedules()
			draft := pictureDraft(with(p.bob.id))
			draft.Once, draft.Precedence, draft.ContentID = "key", bundle.Flash, contentID
			first := must(p.da.sendPicture(draft))
			again := must(p.da.sendPicture(draft))
			draft.ReducedCopy, draft.OnRequest = "", false // the path has become fast
			onFastPath := must(p.da.sendPicture(draft))
			if again.ID != first.ID || onFastPath.ID != first.ID || len(p.da.files()) != 2 {
				t.Errorf("got %v, %v and %v and %d files, want one ID and 2", first.ID, again.ID, onFastPath.ID, len(p.da.files()))
			}
		})
	}
}

func TestRefusedPictureSendsNoCopy(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.da.useSchedules()
		p.a.rule(p.alice, smallFiles)
		_, err := p.da.sendPicture(pictureDraft(with(p.bob.id)))
		wantRefusal(t, "sent", err, "max-file")
		if files, blobs := len(p.da.files()), len(p.a.blobs); files+blobs > 0 {
			t.Errorf("%d files and %d blobs are left, want none", files, blobs)
		}
	})
}

func TestPictureForSeveralPeopleIsStoredOnce(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		q.one("A").useSchedules()
		for _, d := range q.who("BC") {
			draft := pictureDraft(with(d.user.id))
			draft.ContentID = "hash"
			must(q.one("A").sendPicture(draft))
		}
		q.wantBlobs("A", 2)
		if got := len(q.a.blobs); got != 2 {
			t.Errorf("the node stores %d blobs, want 2", got)
		}
	})
}

func (d *device) wantCanRequest(t *testing.T, to *user, want bool) {
	t.Helper()
	if _, got, err := d.pictures().PathOfFiles(with(to.id)); got != want || err != nil {
		t.Errorf("%s can request = %t (%v), want %t", to.name, got, err, want)
	}
}

func TestEarlierReleaseCannotRequestAPicture(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		q.one("C").lack(content.KindOnRequest)
		q.one("A").wantCanRequest(t, q.one("B").user, true)
		q.one("A").wantCanRequest(t, q.one("C").user, false)
	})
}

func TestArchiveGetsPictureAndCopy(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, keeper *device) {
		p.nameEverywhere(keeper.user)
		p.da.wantCanRequest(t, p.bob, false)
		draft := pictureDraft(with(p.bob.id))
		draft.OnRequest = false
		must(p.da.sendPicture(draft))
		p.settle()
		p.settle()
		var names []string
		for _, e := range keeper.queue(t) {
			if e.File != nil {
				names = append(names, e.File.Name)
			}
		}
		slices.Sort(names)
		if want := []string{"ford-reduced.jpg", "ford.png"}; !slices.Equal(names, want) {
			t.Errorf("archived files = %q, want %q", names, want)
		}
	})
}

func TestReducedNameFitsTheLimit(t *testing.T) {
	got := reducedName(strings.Repeat("ä", 125) + ".jpg")
	if len(got) > chat.MaxFileName || !utf8.ValidString(got) || !strings.HasSuffix(got, reducedSuffix) {
		t.Errorf("name = %q (%d bytes), want valid UTF-8 of at most %d that ends in %s", got, len(got), chat.MaxFileName, reducedSuffix)
	}
}
