package coresync

import (
	"log/slog"
	"testing"
)

func TestLedgerRanksAndRemoves(t *testing.T) {
	dir, core := t.TempDir(), [16]byte{1}
	open := func() *Ledger {
		l, err := openLedger(dir, core, 10)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	l := open()
	for i := range byte(15) {
		l.Add([16]byte{i})
	}
	l.AddDownloaded([16]byte{99})
	if download, upload := l.Rank([16]byte{99}), l.Rank([16]byte{0}); download == 0 || download >= upload {
		t.Errorf("rank of a download = %d, want between 0 and the oldest upload's %d", download, upload)
	}
	l.Remove([16]byte{3}, [16]byte{12})
	l.Add([16]byte{15})
	for run := range 3 {
		last := uint32(0)
		for i := range byte(16) {
			rank := l.Rank([16]byte{i})
			if removed := i == 3 || i == 12; removed != (rank == 0) || !removed && rank <= last {
				t.Errorf("run %d: rank of entry %d = %d, want 0 if removed and else above %d", run, i, rank, last)
			}
			last = max(last, rank)
		}
		l.Close()
		l = open()
	}
	l.Close()
}

// The index stands for a stream whose last message had the same number, but an earlier time.
func TestServiceNoticesARestoredStreamThatHasGrownAgain(t *testing.T) {
	ctx := patiently(t)
	put(t, edge(t, "regrown"), withPrecedence(t, newTag(), 0))
	service, err := cluster(t).service(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	nc, err := service.connect()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if err := service.makeStreams(ctx); err != nil {
		t.Fatal(err)
	}
	st, err := service.stream(ctx, streamBox)
	if err != nil {
		t.Fatal(err)
	}
	service.index.last = mark{seq: st.CachedInfo().State.LastSeq, stored: 1}
	wantErr(t, service.tail(ctx, func() {}), errStreamReplaced)
}

// The budget for checks relies on LookupBytes.
func TestLookupBytesAreThoseOfTheLink(t *testing.T) {
	conf, link := behind(t, settings(t, "lookups"))
	e, tag := running(t, conf), newTag()
	var names []Name
	for _, it := range backlog(t, e, tag, 8) {
		names = append(names, Name{Tag: tag, ID: it.ID()})
	}
	up, down, _ := link.Passed()
	before := e.Status().LookupBytes
	for range 50 {
		if _, err := e.Present(patiently(t), names); err != nil {
			t.Fatal(err)
		}
	}
	upAfter, downAfter, _ := link.Passed()
	got, passed := e.Status().LookupBytes-before, upAfter-up+downAfter-down
	t.Logf("a check of 8 items: %d bytes counted, %d on the link", got/50, passed/50)
	if got < passed*4/5 || got > passed*5/4 {
		t.Errorf("LookupBytes = %d, want about %d", got, passed)
	}
}
