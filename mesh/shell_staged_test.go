package mesh_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/memstore"
)

// A slowSyncStore stages at once, and takes a second for a sync.
type slowSyncStore struct {
	mesh.Store
	required atomic.Bool
	full     atomic.Bool
}

func (s *slowSyncStore) StageEach(ctx context.Context, txns [][]mesh.Op) []error {
	return s.CommitEach(ctx, txns)
}

func (s *slowSyncStore) Require() { s.required.Store(true) }

func (s *slowSyncStore) Barrier() func() error {
	required := s.required.Swap(false)
	return func() error {
		if s.full.Load() {
			return mesh.ErrStoreFull
		}
		if required {
			time.Sleep(time.Second)
		}
		return nil
	}
}

func runStagingShell(t *testing.T, store mesh.Store) *mesh.Shell {
	s := mesh.NewShell(mesh.ShellConfig{Self: identity.NodeID{1}, Store: store, Blind: true, Log: slog.New(slog.DiscardHandler)})
	go s.Run(t.Context())
	return s
}

func flaggedBundle(text string, flags bundle.Flags, p bundle.Precedence) bundle.Bundle {
	b, err := bundle.New(bundle.Header{Version: 1, Kind: bundle.KindMessage, Tag: identity.Tag{1}, Lifetime: time.Hour, Flags: flags, Precedence: p}, []byte(text), 0)
	panicOn(err)
	return b
}

func TestOnlyRoutinePositionsAreHeldWithoutASync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slowSyncStore{Store: memstore.New(1)}
		s := runStagingShell(t, store)
		for _, c := range []struct {
			name       string
			flags      bundle.Flags
			precedence bundle.Precedence
			required   bool
			want       time.Duration
		}{
			{name: "text", want: time.Second},
			{name: "position that reserves arrival numbers", flags: bundle.FlagLive, want: time.Second},
			{name: "position", flags: bundle.FlagLive},
			{name: "position after a reservation of keys", flags: bundle.FlagLive, required: true, want: time.Second},
			{name: "archived position", flags: bundle.FlagLive | bundle.FlagArchive, want: time.Second},
			{name: "urgent position", flags: bundle.FlagLive, precedence: bundle.Immediate, want: time.Second},
		} {
			store.required.Store(c.required)
			b, begin := flaggedBundle(c.name, c.flags, c.precedence), time.Now()
			wait, err := s.StageSubmit(t.Context(), b, mesh.SubmitOptions{})
			panicOn(err)
			if got := s.Explain(b.ID()).State; got != mesh.StateWriting {
				t.Errorf("%s: state when staged = %v, want %v", c.name, got, mesh.StateWriting)
			}
			panicOn(wait())
			if got := time.Since(begin); got != c.want {
				t.Errorf("%s: held after %v, want %v", c.name, got, c.want)
			}
		}
	})
}

func TestArrivalNumbersOfLostPositionsAreNotUsedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slowSyncStore{Store: memstore.New(1)}
		s, b := runStagingShell(t, store), flaggedBundle("position", bundle.FlagLive, bundle.Routine)
		panicOn(s.Submit(t.Context(), b, mesh.SubmitOptions{}))
		panicOn(store.CommitEach(t.Context(), [][]mesh.Op{{mesh.DeleteBundle{ID: b.ID()}}})[0])
		got, _, _ := runStagingShell(t, store).Arrivals()
		if want := s.Arrival(b.ID()); got < want {
			t.Errorf("last arrival number after a crash = %d, want at least %d", got, want)
		}
	})
}

func TestUrgentArrivalsOvertakeOtherEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runStagingShell(t, memstore.New(1))
		events := s.Events()
		events.UrgentFirst()
		s.Watch([]identity.Tag{{1}}, nil)
		for _, p := range []bundle.Precedence{bundle.Routine, bundle.Flash} {
			panicOn(s.Submit(t.Context(), flaggedBundle("text", 0, p), mesh.SubmitOptions{}))
		}
		synctest.Wait()
		var got []bundle.Precedence
		for len(got) < 2 {
			ev, err := events.Next(t.Context())
			panicOn(err)
			if a, ok := ev.(mesh.Arrived); ok {
				got = append(got, a.Precedence)
			}
		}
		if want := []bundle.Precedence{bundle.Flash, bundle.Routine}; !slices.Equal(got, want) {
			t.Errorf("order of arrivals = %v, want %v", got, want)
		}
	})
}

func TestBundleOutlastsADiskThatFillsDuringItsSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slowSyncStore{Store: memstore.New(1)}
		store.full.Store(true)
		s, b := runStagingShell(t, store), flaggedBundle("text", 0, bundle.Routine)
		wait, err := s.StageSubmit(t.Context(), b, mesh.SubmitOptions{})
		panicOn(err)
		if err := wait(); !errors.Is(err, mesh.ErrStoreFull) {
			t.Errorf("submission: got %v, want ErrStoreFull", err)
		}
		time.Sleep(5 * time.Second)
		if got := s.Explain(b.ID()).State; got != mesh.StateWriting {
			t.Errorf("state on the full disk = %v, want %v", got, mesh.StateWriting)
		}
		store.full.Store(false)
		time.Sleep(5 * time.Second)
		got := s.Explain(b.ID()).State
		next := flaggedBundle("next", 0, bundle.Routine)
		panicOn(s.Submit(t.Context(), next, mesh.SubmitOptions{}))
		if want := s.Explain(next.ID()).State; got != want {
			t.Errorf("state after space was freed = %v, want %v", got, want)
		}
	})
}
