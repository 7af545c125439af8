package inquiry

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"outrider/offline/compliance"
)

func TestCoverageNamesEveryNodeWithoutProof(t *testing.T) {
	o := compliance.Options{Dir: t.TempDir()}
	book, err := compliance.OpenBook(o, compliance.Network)
	if err != nil {
		t.Fatal(err)
	}
	defer book.Close()
	run := func(first, end uint64) []compliance.Run {
		return []compliance.Run{{Series: 1, First: first, End: end, From: int64(first), Until: int64(end)}}
	}
	for i, p := range []compliance.NodeProof{
		{Name: "complete", Runs: run(0, 5), Heard: true, Lacking: 2},
		{Name: "complete", Runs: run(5, 9), Heard: true},
		{Name: "complete", Heard: true}, // the archive's node has restarted, and its queue is not empty
		{Name: "fast clock", Runs: run(0, 5)},
		{Name: "fast clock", Runs: []compliance.Run{{Series: 1, First: 6, End: 9, From: 3606, Until: 9}}},
		{Name: "hole", Runs: run(0, 5)},
		{Name: "hole", Runs: run(6, 9)},
		{Name: "lacking", Runs: run(0, 5), Lacking: 3},
		{Name: "old", EarlierRelease: true},
		{Name: "queued", Heard: true},
		{Name: "revoked", Runs: run(0, 5), Removed: true},
		{Name: "silent"},
	} {
		p.ID = p.Name
		if err := book.Append(compliance.NewEvent(time.Now(), "", p.Event(), fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	nodes, err := new(Cast).Coverage(o)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, n := range nodes {
		line := n.Name + ":"
		for _, p := range n.Proven {
			line += fmt.Sprintf(" %d-%d", p.From.Unix(), p.Until.Unix())
		}
		got = append(got, line+" "+n.Why)
	}
	want := []string{
		"complete: 0-9 ", "fast clock: 0-5 interrupted", "hole: 0-5 6-9 interrupted",
		"lacking: 0-5 waiting", "old: earlier_release", "queued: waiting", "revoked: 0-5 removed", "silent: silent",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("coverage = %q, want %q", got, want)
	}
	var l lacks
	if err := l.ofNodes(o.Book(compliance.Network)); err != nil {
		t.Fatal(err)
	}
	if want := "the archive lacks 3 messages or files that node lacking has sent"; len(l.list) != 1 || l.list[0].Text != want || l.list[0].Note {
		t.Errorf("missing = %+v, want only %q", l.list, want)
	}
}

func TestGapsNameExpiredCopiesThatNeverCame(t *testing.T) {
	o := compliance.Options{Dir: t.TempDir()}
	book, err := compliance.OpenBook(o, compliance.Network)
	if err != nil {
		t.Fatal(err)
	}
	defer book.Close()
	expired := []compliance.Run{{Series: 1, First: 2, End: 9, Until: 60}}
	for name, proven := range map[string]uint64{"away": 5, "one-way": 9} {
		p := compliance.NodeProof{ID: name, Name: name, Runs: []compliance.Run{{Series: 1, End: proven}}, Expired: expired}
		if err := book.Append(compliance.NewEvent(time.Now(), "", p.Event(), name)); err != nil {
			t.Fatal(err)
		}
	}
	var l lacks
	if err := l.ofNodes(o.Book(compliance.Network)); err != nil {
		t.Fatal(err)
	}
	want := "node away gave up the copies of 4 of its messages and receipts from 1970-01-01 00:00:00 to 1970-01-01 00:01:00 UTC: the archive was out of its reach for too long"
	if len(l.list) != 1 || l.list[0].Text != want || l.list[0].Note {
		t.Errorf("missing = %+v, want only %q", l.list, want)
	}
}
