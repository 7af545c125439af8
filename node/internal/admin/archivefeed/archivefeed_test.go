package archivefeed

import (
	"crypto/rand"
	"errors"
	"reflect"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/base/nodekey"
	"outrider/node/mail"
	"outrider/store"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func pairOf(own identity.PrivateKey, other, node, device identity.PublicKey) pair {
	return newPair(must(nodekey.Shared(own, other)), node.NodeID(), device)
}

func TestOnlyTheArchiveReadsAndConfirmsAList(t *testing.T) {
	node, device, member := must(identity.NewPrivateKey()), must(identity.NewPrivateKey()), must(identity.NewPrivateKey())
	atNode := pairOf(node, device.Public(), node.Public(), device.Public())
	atArchive := pairOf(device, node.Public(), node.Public(), device.Public())
	want := note{List: &list{Series: 7, First: 3, IDs: []byte("abcdef"), Until: 9}}
	b := must(atNode.toArchive.seal(want, time.Hour))
	if got, err := atArchive.toArchive.open(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the archive reads %+v, %v; want %+v", got, err, want)
	}
	if !atArchive.toArchive.receipt(b).Valid() {
		t.Error("the archive's receipt is invalid, want valid")
	}
	for who, d := range map[string]direction{
		"the other direction":    atArchive.toNode,
		"a member as the device": pairOf(member, node.Public(), node.Public(), device.Public()).toArchive,
		"a member as the node":   pairOf(member, device.Public(), node.Public(), device.Public()).toArchive,
	} {
		if _, err := d.open(b); !errors.Is(err, errMalformed) {
			t.Errorf("%s opens the list: error %v, want %v", who, err, errMalformed)
		}
		if d.receipt(b).Valid() || d.tag == b.Header.Tag {
			t.Errorf("%s has the list's purge key or tag, want neither", who)
		}
	}
}

func TestAWrongClockAtTheArchiveHidesNoGap(t *testing.T) {
	const day, gapEnd = 86400, 100 * 86400
	for _, clockError := range []int64{-2 * day, 0, 2 * day} {
		for name, after := range map[string]list{"missing numbers": {Series: 1, First: 2}, "restored node": {Series: 2}} {
			first := list{Series: 1, Until: gapEnd - day, Span: day}
			after.Until, after.Span = gapEnd+5*day, 5*day
			runs := after.extend(first.extend(nil, gapEnd-day), int64(after.Until)+clockError)
			if len(runs) != 2 || runs[1].From < gapEnd || runs[1].Until > int64(after.Until) {
				t.Errorf("%s, clock off by %d s: got %+v, want a second run from %d", name, clockError, runs, gapEnd)
			}
		}
	}
}

func FuzzNote(f *testing.F) {
	f.Add(must(identity.Marshal(note{List: &list{IDs: []byte("abcdefghijkl")}})))
	f.Add(must(identity.Marshal(note{List: &list{IDs: []byte("odd")}})))
	f.Add(must(identity.Marshal(note{Copies: [][]byte{{1}}})))
	f.Add(must(identity.Marshal(note{Request: &request{Missing: bitmapOf([]int{0, 9})}})))
	f.Add(must(identity.Marshal(note{Keyed: &keyedCopies{Copies: [][]byte{{1}}, Keys: [][]byte{{2}}}})))
	f.Fuzz(func(t *testing.T, plain []byte) {
		n, err := parseNote(plain)
		if err == nil && n.List != nil && len(n.List.ids()) > maxListed {
			t.Errorf("a list has %d ids, want %d at most", len(n.List.ids()), maxListed)
		}
		if err == nil && n.Request != nil {
			n.Request.Missing.has(maxListed)
		}
	})
}

// A ledgerRig is a ledger on a real store, in a network with one archive device. The test sets the time.
type ledgerRig struct {
	Agent
	People
	*ledger
	t       *testing.T
	now     time.Duration
	device  chat.Device
	named   bool
	updated bool // the archive takes lists
	expired bool // the device's certificate
	userKey identity.PublicKey
	revoked identity.PublicKey
}

type namedReader struct {
	chat.Archive
	r *ledgerRig
}

func (n namedReader) Readers() []chat.ArchiveReader {
	if !n.r.named {
		return nil
	}
	return []chat.ArchiveReader{{User: n.r.device.User}}
}

func (r *ledgerRig) Elapsed() time.Duration                   { return r.now }
func (r *ledgerRig) Understands(identity.UserID, uint64) bool { return r.updated }

func (r *ledgerRig) KeyRevoked(key identity.PublicKey) bool { return key == r.revoked }

func (r *ledgerRig) ArchiveKey(identity.UserID) (identity.PublicKey, bool) {
	return r.userKey, r.userKey != r.revoked
}

func (r *ledgerRig) Devices(identity.UserID) []chat.Device {
	if r.expired {
		return nil
	}
	return []chat.Device{r.device}
}

func newLedgerRig(t *testing.T) *ledgerRig {
	s := must(store.Open(t.TempDir(), store.Options{}))
	t.Cleanup(func() { s.Close() })
	rows, _ := mail.ForChat(s)
	key := must(identity.NewPrivateKey()).Public()
	r := &ledgerRig{t: t, device: chat.Device{ID: key.DeviceID(), User: identity.UserID{1}, Key: key, Prekeys: make([]identity.PrekeyBundle, 1)}, named: true, updated: true}
	r.userKey = must(identity.NewPrivateKey()).Public()
	r.ledger = &ledger{d: &Deps{
		Key: must(identity.NewPrivateKey()), Agent: r, Store: rows, People: r, Named: namedReader{r: r},
		Now: func() time.Time { return time.Unix(1_800_000_000, 0).Add(r.now) },
	}}
	return r
}

func (r *ledgerRig) restart() { r.ledger = &ledger{d: r.d} }

func (r *ledgerRig) followRoster() {
	if err := r.follow(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
}

// send keeps a message of the size of a short text.
func (r *ledgerRig) send() bundle.Bundle {
	payload := make([]byte, 226)
	rand.Read(payload)
	b := must(bundle.New(bundle.Header{Version: bundle.Version, Lifetime: time.Hour, Kind: bundle.KindMessage, Flags: bundle.FlagArchive}, payload, 0))
	if err := r.keep(r.t.Context(), chat.ArchiveCopy{Message: b, Devices: []identity.DeviceID{r.device.ID}}); err != nil {
		r.t.Fatal(err)
	}
	return b
}

func (r *ledgerRig) list(limit int) (list, bundle.Bundle) {
	r.followRoster()
	s := r.streams[r.device.ID]
	b := must(bundle.Parse(must(r.closePage(r.t.Context(), s, limit, time.Hour)).List))
	return *must(s.keys.toArchive.open(b)).List, b
}

// TestListsContinueOnlyWhileNothingCanBeLost checks which events let the archive join the
// list before with the list after.
func TestListsContinueOnlyWhileNothingCanBeLost(t *testing.T) {
	for _, c := range []struct {
		name  string
		event func(r *ledgerRig)
		joins bool
	}{
		{"a restart", (*ledgerRig).restart, true},
		{"a restore", func(r *ledgerRig) { r.d.Restored = time.Unix(5, 0); r.restart() }, false},
		{"a pause in archiving", func(r *ledgerRig) { r.named = false; r.followRoster(); r.send(); r.named = true }, false},
		{"a downgrade of the archive", func(r *ledgerRig) { r.updated = false; r.followRoster(); r.send(); r.updated = true }, false},
		{"a lost record", func(r *ledgerRig) {
			r.send()
			if err := r.d.Store.Commit(r.t.Context(), del(entryKey(r.device.ID, 1))); err != nil {
				r.t.Fatal(err)
			}
			r.restart()
		}, false},
	} {
		r := newLedgerRig(t)
		r.send()
		before, _ := r.list(maxListed)
		c.event(r)
		r.send()
		after, _ := r.list(maxListed)
		if got := after.Series == before.Series && after.First == 1; got != c.joins || len(after.ids()) != 1 {
			t.Errorf("after %s, %+v follows %+v: joins = %v, want %v and one message", c.name, after, before, got, c.joins)
		}
	}
}

func TestAFullListEndsWithItsLastMessage(t *testing.T) {
	r := newLedgerRig(t)
	for range 3 {
		r.now += time.Minute
		r.send()
	}
	r.now += time.Hour
	first, _ := r.list(2)
	second, _ := r.list(2)
	if got, want := second.Until-first.Until, uint32(61*60); got != want {
		t.Errorf("the first list ends %d s before the second, want %d", got, want)
	}
}

func TestNothingIsKeptForAnArchiveOfAnEarlierRelease(t *testing.T) {
	r := newLedgerRig(t)
	r.updated = false
	r.followRoster()
	r.send()
	if hasRecords(r.d.Store) {
		t.Error("the store has records, want none")
	}
}

func TestWhenAListIsDue(t *testing.T) {
	const now = 100 * time.Hour
	idle := func(d time.Duration) backlog { return backlog{from: now - d, running: true} }
	waiting := func(n int, d time.Duration) backlog { return backlog{count: n, oldest: now - d, running: true} }
	spent := outstanding{listed: true, nextList: now + 2*onLinks.every}
	silent := spent
	silent.silent = true
	for _, c := range []struct {
		name string
		o    outstanding
		b    backlog
		want bool
	}{
		{"idle after the start", outstanding{}, idle(time.Minute), true},
		{"idle for 5 hours", spent, idle(5 * time.Hour), false},
		{"idle for 6 hours", spent, idle(6 * time.Hour), true},
		{"idle for 6 hours, archive silent", silent, idle(6 * time.Hour), false},
		{"idle, archiving off", spent, backlog{}, false},
		{"a new message", outstanding{}, waiting(1, time.Second), false},
		{"a message after 15 s", outstanding{}, waiting(1, 15*time.Second), true},
		{"a message after two lists", spent, waiting(1, time.Minute), false},
		{"a message after two lists, archive silent", silent, waiting(1, time.Minute), true},
		{"a full list after two lists", spent, waiting(maxListed, 0), true},
	} {
		if got := c.o.listDue(now, c.b, onLinks); got != c.want {
			t.Errorf("%s: due = %v, want %v", c.name, got, c.want)
		}
	}
}

// TestListsAddLittleTraffic sends a text every 10 s for two hours, to an archive that misses
// nothing. It compares the bytes of the bundles and their purge records.
func TestListsAddLittleTraffic(t *testing.T) {
	tier.Slow(t)
	r := newLedgerRig(t)
	size := func(b bundle.Bundle) int {
		return len(b.Append(nil)) + len(bundle.NewPurgeRecord(b, bundle.PurgeKey{}).Append(nil))
	}
	var texts, lists int
	sn := &sender{d: r.d, ledger: r.ledger, mailbox: New(*r.d).mailbox}
	r.d.MaxLife = time.Hour
	for ; r.now < 2*time.Hour; r.now += 10 * time.Second {
		texts += size(r.send())
		s := r.streams[r.device.ID]
		if !s.listDue(r.now, r.backlog(s), onLinks) {
			continue
		}
		if err := sn.closePage(t.Context(), r.now, s, onLinks); err != nil {
			t.Fatal(err)
		}
		lists += size(must(bundle.Parse(s.pages[len(s.pages)-1].List)))
	}
	percent := 100 * float64(lists) / float64(texts)
	t.Logf("lists add %.1f %%", percent)
	if percent == 0 || percent > 3 {
		t.Errorf("lists add %.1f %% to %d B, want more than none and 3 %% at most", percent, texts)
	}
}
