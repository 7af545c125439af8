package uplink

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/offline/coresync"
)

func write(path string, data []byte) error { return os.WriteFile(path, data, 0o600) }

func boxes(tags ...byte) (m coresync.Mailboxes) {
	for _, t := range tags {
		m.Tags = append(m.Tags, identity.Tag{t})
		m.Purges = append(m.Purges, identity.Tag{t, 'p'})
	}
	return m
}

// A mailbox that was not read for a while is listed again, across restarts and
// whatever list was under way.
func TestCursorForgetsWhatIsNotRead(t *testing.T) {
	path, core, since := filepath.Join(t.TempDir(), "mailboxes"), [16]byte{1}, time.Unix(1_700_000_000, 5)
	open := func(core [16]byte) *cursor {
		t.Helper()
		c, err := openCursor(path, core, write)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	c := open(core)
	want := func(m coresync.Mailboxes, of ...byte) (asOf int) {
		t.Helper()
		got, asOf := c.Behind(m)
		if e := boxes(of...); !slices.Equal(got.Tags, e.Tags) || !slices.Equal(got.Purges, e.Purges) {
			t.Errorf("to be listed: %v, want %v", got, of)
		}
		return asOf
	}
	do := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	do(c.Delivered(since))
	c.Add(boxes(1, 2, 3), want(boxes(1, 2, 3), 1, 2, 3))
	want(boxes(1, 2, 3, 4), 4)
	c = open(core)
	do(c.Delivered(since))
	want(boxes(1, 2, 3, 4), 4)
	if got := c.Purges(); len(got) != 3 {
		t.Errorf("purge mailboxes of before: %v", got)
	}

	asOf := want(boxes(1, 2, 4), 4)
	do(c.Keep(boxes(1, 2, 4))) // 3 is not read any more, nor its list worth anything
	do(c.Delivered(since))
	c.Add(boxes(3, 4), asOf)
	want(boxes(1, 2, 3, 4), 3, 4)
	c = open(core)
	want(boxes(1, 2, 3), 3)

	do(c.Delivered(since.Add(1))) // the core has lost the consumer
	want(boxes(1, 2), 1, 2)
	c = open(core)
	want(boxes(1, 2), 1, 2)
	c.Add(boxes(1, 2), want(boxes(1, 2), 1, 2))
	c = open([16]byte{2})
	want(boxes(1, 2), 1, 2)

	raw, err := os.ReadFile(path)
	do(err)
	for at := range raw {
		damaged := slices.Clone(raw)
		damaged[at] ^= 1
		do(os.WriteFile(path, damaged, 0o600))
		c = open(core)
		want(boxes(1, 2), 1, 2)
		do(os.WriteFile(path, raw[:at], 0o600))
		c = open(core)
		want(boxes(1, 2), 1, 2)
	}
}

// Where a set cannot be written, the old one does not stay either: it would
// name mailboxes with a gap.
func TestCursorOnAFullDisk(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "mailboxes")
	full := false
	c, err := openCursor(path, [16]byte{1}, func(path string, data []byte) error {
		if full {
			return errors.New("no space left")
		}
		return write(path, data)
	})
	if err != nil {
		t.Fatal(err)
	}
	c.Add(boxes(1, 2), 0)
	full = true
	if err := c.Keep(boxes(1)); err != nil {
		t.Errorf("keep: %v", err)
	}
	if _, err := os.Stat(path); err == nil {
		t.Error("the old set is still there")
	}
}

// A node that reads more mailboxes than the core delivers from has the others
// listed from time to time; one in which something came is among the first.
func TestManyMailboxes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f watchSelector
		var m coresync.Mailboxes
		tag := func(i int) identity.Tag { return identity.Tag{byte(i >> 8), byte(i)} }
		for i := range coresync.MaxWatched + 50 {
			m.Tags = append(m.Tags, tag(i))
		}
		m.Purges = []identity.Tag{tag(1)}
		first := f.Choose(m)
		if len(first.Tags) != coresync.MaxWatched || len(first.Purges) != 1 {
			t.Fatalf("%d and %d followed", len(first.Tags), len(first.Purges))
		}
		if again := f.Choose(m); !slices.Equal(again.Tags, first.Tags) {
			t.Error("the choice changes by itself")
		}
		all := func() coresync.Mailboxes {
			return coresync.Mailboxes{Tags: slices.Clone(m.Tags), Purges: slices.Clone(m.Purges)}
		}
		due, wait := f.Due(all())
		if len(due.Tags) != len(m.Tags) || wait != 0 {
			t.Errorf("at first %d need a list, wait %v", len(due.Tags), wait)
		}
		if done := f.Listed(all()); len(done.Tags) != coresync.MaxWatched || len(done.Purges) != 1 {
			t.Errorf("%d need no list any more", len(done.Tags))
		}
		time.Sleep(time.Minute)
		if due, wait = f.Due(all()); len(due.Tags) != coresync.MaxWatched || wait != unwatchedInterval-time.Minute {
			t.Errorf("a minute later %d may be listed, wait %v", len(due.Tags), wait)
		}
		time.Sleep(wait)
		if due, _ = f.Due(all()); len(due.Tags) != len(m.Tags) {
			t.Errorf("in the end %d need a list", len(due.Tags))
		}
		rare := slices.IndexFunc(m.Tags, func(t identity.Tag) bool { return !slices.Contains(first.Tags, t) })
		f.Came(coresync.Parcel{Bundle: &bundle.Bundle{Header: bundle.Header{Tag: m.Tags[rare]}}})
		if now := f.Choose(m); !slices.Contains(now.Tags, m.Tags[rare]) || len(now.Tags) != coresync.MaxWatched {
			t.Error("a lively mailbox is not delivered from")
		}
		m.Tags = m.Tags[:10]
		if few := f.Choose(m); len(few.Tags) != 10 || len(f.unwatched) != 0 {
			t.Errorf("%d followed, %d not", len(few.Tags), len(f.unwatched))
		}
	})
}
