package store_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"

	"outrider/store"
	"outrider/store/internal/kv"
	"outrider/store/internal/vfs"
	"outrider/store/storetest"
)

func openJournaled(t testing.TB, dir string, o store.Options) *store.Store {
	t.Helper()
	s := open(t, dir, o)
	must(t, s.StartJournal())
	return s
}

func TestSuiteWithJournal(t *testing.T) {
	storetest.Run(t, func(t *testing.T, o store.Options) storetest.Store { return openJournaled(t, t.TempDir(), o) })
}

func TestSuiteWithStaging(t *testing.T) {
	storetest.Run(t, func(t *testing.T, o store.Options) storetest.Store {
		s := open(t, t.TempDir(), o)
		must(t, s.StartStaging())
		return s
	})
}

// A script is a series of transactions. Each adds a bundle, deletes the third before it, and
// stores its own number, so a store shows exactly which prefix it holds.
type script []store.PutBundle

func newScript(t *testing.T, sizes ...int) (sc script) {
	for _, n := range sizes {
		sc = append(sc, newBundle(t, n))
	}
	return sc
}

func (sc script) ops(i int) []store.Op {
	ops := []store.Op{sc[i], store.PutKV{Bucket: "script", Key: "done", Value: []byte(strconv.Itoa(i + 1))}}
	if i >= 3 {
		ops = append(ops, store.DeleteBundle{ID: sc[i-3].Record.ID})
	}
	return ops
}

// prefix returns how many transactions s holds, and fails if it holds part of another.
func (sc script) prefix(t *testing.T, s *store.Store) int {
	t.Helper()
	value, _ := s.Get("script", "done")
	done, _ := strconv.Atoi(string(value))
	for i, p := range sc {
		if done-3 <= i && i < done {
			readable(t, s, p)
		} else if _, err := s.Bundle(p.Record.ID); !errors.Is(err, store.ErrNotFound) {
			t.Fatalf("after %d transactions, bundle %d: got %v, want ErrNotFound", done, i, err)
		}
	}
	if got, want := statsOf(t, s).Bundles, uint64(min(done, 3)); got != want {
		t.Fatalf("bundles counted = %d, want %d", got, want)
	}
	return done
}

// play starts staging after the first transaction and the journal after the third, stages every
// third, and closes s. It returns how many were acknowledged.
func (sc script) play(t *testing.T, s *store.Store) (acknowledged int) {
	defer s.Close()
	for i := range sc {
		if i == 1 && s.StartStaging() != nil || i == 3 && s.StartJournal() != nil {
			break
		}
		ops := sc.ops(i)
		for n := range 2 { // these fill the journal's share of the index, and so cause checkpoints
			ops = append(ops, store.PutKV{Bucket: "ballast", Key: fmt.Sprint(i, n), Value: make([]byte, store.MaxValue)})
		}
		for range 4 { // rewriting a large bundle makes more payload than a record takes
			ops = append(ops, sc[i])
		}
		commit := s.Commit
		if i%3 == 2 {
			commit = s.Stage
		}
		if commit(t.Context(), ops...) != nil {
			break
		}
		if i%3 != 2 {
			acknowledged = i + 1
		}
	}
	return acknowledged
}

// The power fails at every write of starting the journal, commits, checkpoints and closing, and
// again during the recovery. Unsynced writes are kept, lost or torn. The index is on the real
// disk, where each checkpoint is one transaction; TestPowerCut interrupts those.
func TestJournalPowerCutAtEveryWrite(t *testing.T) {
	sc := newScript(t, 100, 9000, 100, 100, 100, 100, 60<<10, 100, 5000, 100, 100, 100)
	options := func(d *storetest.Disk) store.Options { return store.Options{FS: d, SegmentBytes: 200 << 10} }
	var steps []string
	d := storetest.NewDisk()
	s := open(t, t.TempDir(), options(d))
	d.OnOp = func(op, name string) error {
		steps = append(steps, op+" "+filepath.Base(name))
		return nil
	}
	if got, want := sc.play(t, s), len(sc)-1; got != want {
		t.Fatalf("acknowledged without a power cut = %d, want %d", got, want)
	}
	for cut, step := range steps {
		prewrites := step == "write journal" && steps[cut-1] == step && steps[cut+1] == step
		if prewrites || testing.Short() && cut%7 != 0 {
			continue
		}
		t.Run(fmt.Sprint(cut, " ", step), func(t *testing.T) {
			dir, d, r := t.TempDir(), storetest.NewDisk(), rand.New(rand.NewPCG(uint64(cut), 1))
			s := open(t, dir, options(d))
			epoch := s.Epoch()
			d.CutAfter(cut)
			acknowledged := sc.play(t, s)
			d = d.PowerCut(r)
			d.CutAfter(r.IntN(6))
			if s, err := store.Open(dir, options(d)); err == nil {
				s.Close()
			}
			s = open(t, dir, options(d.PowerCut(r)))
			defer s.Close()
			if got := sc.prefix(t, s); got < acknowledged {
				t.Errorf("transactions = %d, want at least the %d acknowledged", got, acknowledged)
			}
			if s.Epoch() != epoch {
				t.Error("the power cut was taken for damage")
			}
		})
	}
}

// crashed commits a script to the journal of a new store on fsys, and cuts the power of d.
func (sc script) crashed(t *testing.T, d *storetest.Disk, fsys store.FS) (dir string, after *storetest.Disk, epoch [8]byte) {
	dir = t.TempDir()
	s := openJournaled(t, dir, store.Options{FS: fsys})
	defer s.Close()
	for i := range sc {
		must(t, s.Commit(t.Context(), sc.ops(i)...))
	}
	return dir, d.PowerCut(rand.New(rand.NewPCG(1, 1))), s.Epoch()
}

func TestJournalWithoutSyncsLosesCommits(t *testing.T) {
	sc, d := newScript(t, 9000, 9000, 9000), storetest.NewDisk()
	dir, d, _ := sc.crashed(t, d, vfs.NoSync{FS: d})
	s := open(t, dir, store.Options{FS: d})
	defer s.Close()
	if got := statsOf(t, s).Bundles; got == 3 {
		t.Errorf("bundles = %d, want fewer: the simulated power cut proves nothing", got)
	}
}

func TestDamagedJournal(t *testing.T) {
	for name, c := range map[string]struct {
		damage  []int64
		bundles uint64
	}{
		"a byte of the last record": {[]int64{2*4096 + 30}, 3},
		"a byte of a header":        {[]int64{7}, 3},
		"an unused sector":          {[]int64{9*4096 + 30, 9*4096 + 40, 9*4096 + 50}, 3},
		"the next record's sector":  {[]int64{3*4096 + 30, 3*4096 + 40, 3*4096 + 50}, 3},
		"a record's padding":        {[]int64{4000, 4010, 4020}, 3},
		"a record in the middle":    {[]int64{4096 + 30, 4096 + 40, 4096 + 50}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			sc, d := newScript(t, 100, 100, 100), storetest.NewDisk()
			dir, d, epoch := sc.crashed(t, d, d)
			for _, at := range c.damage {
				d.Damage(filepath.Join(dir, "journal"), at)
			}
			s := open(t, dir, store.Options{FS: d})
			defer s.Close()
			readable(t, s, sc[0])
			readable(t, s, sc[2])
			if got := statsOf(t, s).Bundles; got != c.bundles {
				t.Errorf("bundles = %d, want %d", got, c.bundles)
			}
			if got, want := s.Epoch() != epoch, c.bundles < 3; got != want {
				t.Errorf("new epoch = %v, want %v", got, want)
			}
		})
	}
}

// A rottenDisk cannot open one file while that is empty.
type rottenDisk struct {
	*storetest.Disk
	name string
}

func (d rottenDisk) Open(name string) (vfs.File, error) {
	f, err := d.Disk.Open(name)
	if err == nil && name == d.name && string(d.Content(name)) == "" {
		return nil, syscall.EIO
	}
	return f, err
}

func TestJournalOutlivesAnUnreadableSegment(t *testing.T) {
	sc, d := newScript(t, 100), storetest.NewDisk()
	dir, d, _ := sc.crashed(t, d, d)
	name := filepath.Join(dir, "payload", "00000001.seg")
	_, err := d.Create(name)
	must(t, err)
	s := open(t, dir, store.Options{FS: rottenDisk{d, name}})
	defer s.Close()
	readable(t, s, sc[0])
}

func TestJournalIsReadOnAFullDisk(t *testing.T) {
	sc, d := newScript(t, 100, 100, 100, 100), storetest.NewDisk()
	dir, d, _ := sc[:3].crashed(t, d, d)
	d.Capacity = 1 << 20
	s := open(t, dir, store.Options{FS: d})
	if got := sc.prefix(t, s); got != 3 || !s.ReadOnly() {
		t.Errorf("transactions = %d, read-only = %v, want 3 and true", got, s.ReadOnly())
	}
	must(t, s.StartStaging())
	d.Capacity = 0
	must(t, s.Resume())
	before := s.Syncs()
	must(t, s.Stage(t.Context(), sc.ops(3)...))
	if got := s.Syncs() - before; got != 0 {
		t.Errorf("syncs for staging after resuming = %d, want 0", got)
	}
	must(t, s.Close())
	s = open(t, dir, store.Options{FS: d})
	defer s.Close()
	if got := sc.prefix(t, s); got != 4 {
		t.Errorf("transactions after resuming = %d, want 4", got)
	}
}

func TestJournalRetriesAFullDiskButNoFailedSync(t *testing.T) {
	for op, want := range map[string]error{"write": nil, "sync": store.ErrBroken} {
		sc, d := newScript(t, 100, 100), storetest.NewDisk()
		s := openJournaled(t, t.TempDir(), store.Options{FS: d})
		d.OnOp = func(now, _ string) error {
			if now == op {
				return syscall.ENOSPC
			}
			return nil
		}
		if err := s.Commit(t.Context(), sc.ops(0)...); err == nil {
			t.Errorf("commit with a failing %s: got nil, want an error", op)
		}
		d.OnOp = nil
		if got := s.Commit(t.Context(), sc.ops(1)...); !errors.Is(got, want) {
			t.Errorf("commit after a failed %s: got %v, want %v", op, got, want)
		}
		must(t, s.Close())
	}
}

func TestJournalWritesARecordAgainAfterAnIOError(t *testing.T) {
	sc, dir, d := newScript(t, 100, 100), t.TempDir(), storetest.NewDisk()
	s := openJournaled(t, dir, store.Options{FS: d})
	var ops []string
	d.OnOp = func(op, _ string) error {
		ops = append(ops, op)
		if len(ops) == 2 || len(ops) == 3 {
			return syscall.EIO
		}
		return nil
	}
	must(t, s.Commit(t.Context(), sc.ops(0)...))
	must(t, s.Failing())
	if want := []string{"write", "sync", "write", "write", "sync"}; !slices.Equal(ops, want) {
		t.Errorf("operations = %v, want %v", ops, want)
	}

	d.OnOp = func(string, string) error { return syscall.EIO }
	wantErr(t, s.Commit(t.Context(), sc.ops(1)...), store.ErrBroken)
	d.OnOp = nil
	must(t, s.Close())
	s = open(t, dir, store.Options{FS: d.PowerCut(rand.New(rand.NewPCG(1, 1)))})
	defer s.Close()
	if got := sc.prefix(t, s); got != 1 {
		t.Errorf("transactions after a power cut = %d, want the acknowledged one", got)
	}
}

func TestStagingGoesOnDuringASyncAndSharesTheNext(t *testing.T) {
	sc := newScript(t, 100, 100, 100, 100, 100)
	var stall atomic.Bool
	stalled, resume, first := make(chan struct{}), make(chan struct{}), make(chan error)
	s := openJournaled(t, t.TempDir(), store.Options{FS: storetest.Moody{OnOp: func() error {
		if stall.Swap(false) {
			close(stalled)
			<-resume
		}
		return nil
	}, Room: func() (uint64, bool) { return 0, false }}})
	defer s.Close()
	before := s.Syncs()
	stall.Store(true)
	go func() { first <- s.Commit(t.Context(), sc.ops(0)...) }()
	<-stalled
	var waits []func() error
	for i := 1; i < len(sc); i++ {
		must(t, s.Stage(t.Context(), sc.ops(i)...))
		s.Require()
		waits = append(waits, s.Barrier())
	}
	close(resume)
	must(t, <-first)
	for _, wait := range waits {
		must(t, wait())
	}
	if got := s.Syncs() - before; got != 2 {
		t.Errorf("syncs = %d, want 2", got)
	}
}

// The transactions fill several records, and leave dead segments behind.
func TestStageNeverSyncsAndCallsKeepTheirPlace(t *testing.T) {
	for name, start := range map[string]func(*store.Store) error{"journal": (*store.Store).StartJournal, "no journal": (*store.Store).StartStaging} {
		t.Run(name, func(t *testing.T) {
			const callAfter = 20
			sc, dir, d := newScript(t, slices.Repeat([]int{60 << 10}, 30)...), t.TempDir(), storetest.NewDisk()
			s := open(t, dir, store.Options{FS: d, SegmentBytes: 1 << 20})
			must(t, start(s))
			before := s.Syncs()
			for i := range sc {
				if i == callAfter {
					must(t, s.StageCall(func() error { return storetest.ErrPower }))
				}
				must(t, s.Stage(t.Context(), append(sc.ops(i), store.PutKV{Bucket: "ballast", Key: fmt.Sprint(i), Value: make([]byte, store.MaxValue)})...))
			}
			if got, syncs := sc.prefix(t, s), s.Syncs()-before; got != len(sc) || syncs != 0 {
				t.Errorf("got %d transactions after %d syncs, want %d after none", got, syncs, len(sc))
			}
			s.AwaitRoom()
			if err := s.Failing(); !errors.Is(err, storetest.ErrPower) {
				t.Errorf("after the wait for room: got %v, want the call's error", err)
			}
			must(t, s.Close())
			s = open(t, dir, store.Options{FS: d.PowerCut(rand.New(rand.NewPCG(1, 1)))})
			defer s.Close()
			if got := sc.prefix(t, s); got != callAfter {
				t.Errorf("transactions = %d, want the %d before the call", got, callAfter)
			}
		})
	}
}

// Releases 1 to 3 open format 1 only. They must refuse a store of which they would miss a part.
func TestFormatTellsEarlierReleasesWhenToRefuse(t *testing.T) {
	d := storetest.NewDisk()
	dir, d, _ := newScript(t, 100).crashed(t, d, d)
	wantFormat := func(when string, want byte) {
		t.Helper()
		db, err := kv.Open(filepath.Join(dir, "index"), kv.Options{})
		must(t, err)
		defer db.Close()
		got, err := db.Get([]byte("v"))
		must(t, err)
		if got[0] != want {
			t.Errorf("format %s = %d, want %d", when, got[0], want)
		}
	}
	run := func(op store.Op) {
		s := openJournaled(t, dir, store.Options{FS: d})
		must(t, s.Stage(t.Context(), op))
		must(t, s.Close())
	}
	wantFormat("after a crash", 2)
	run(store.PutKV{Bucket: store.BucketVaultLog, Key: "entry"})
	wantFormat("with a vault's log", 2)
	run(store.DeleteKV{Bucket: store.BucketVaultLog, Key: "entry"})
	wantFormat("after a clean stop", 1)
}

func TestExamineReportsALossInTheJournal(t *testing.T) {
	d := storetest.NewDisk()
	dir, d, _ := newScript(t, 100, 100).crashed(t, d, d)
	path := filepath.Join(dir, "journal")
	wantLoss := func(when string, want bool) {
		t.Helper()
		got := false
		must(t, store.Examine(dir, func(file, _ string, lost bool) { got = got || lost && file == path }))
		if got != want {
			t.Errorf("loss %s = %v, want %v", when, got, want)
		}
	}
	wantLoss("without the file", true)
	raw := d.Content(path)
	must(t, os.WriteFile(path, raw, 0o600))
	wantLoss("after a crash", false)
	clear(raw[4096:][:512])
	must(t, os.WriteFile(path, raw, 0o600))
	wantLoss("with a damaged last record", true)
	must(t, open(t, dir, store.Options{}).Close())
	wantLoss("after the repair", false)
}
