package commit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/store"
	"outrider/store/storetest"
	"outrider/store/vault"
)

// A journalStore keeps every operation. A power cut leaves any prefix that includes the synced ones.
type journalStore struct {
	chat.Store
	disk              *storetest.Disk
	ops               []chat.Op
	required, durable int
	full              bool
	noJournal         bool
	calls             map[int]func() error // by their place in ops, until they have succeeded
	syncs             int
	epoch             [8]byte
	onSync            func() // called once, during the next sync
}

func (s *journalStore) Epoch() [8]byte   { return s.epoch }
func (s *journalStore) Journaling() bool { return !s.noJournal }
func (s *journalStore) AwaitRoom()       {}
func (s *journalStore) Require()         { s.required = len(s.ops) }

func (s *journalStore) Stage(_ context.Context, ops ...chat.Op) error {
	if s.full {
		return chat.ErrFull
	}
	s.ops = append(s.ops, ops...)
	return nil
}

func (s *journalStore) StageCall(write func() error) error {
	if s.calls == nil {
		s.calls = map[int]func() error{}
	}
	s.calls[len(s.ops)] = write
	s.ops = append(s.ops, nil)
	return nil
}

func (s *journalStore) Barrier() func() error {
	target := s.required
	return func() error {
		if s.durable >= target {
			return nil
		}
		if during := s.onSync; during != nil {
			s.onSync = nil
			during()
		}
		if err := s.disk.SyncDir("/"); err != nil { // a step at which the power can fail
			return err
		}
		for ; s.durable < target; s.durable++ {
			if call := s.calls[s.durable]; call != nil {
				if err := call(); err != nil {
					return err
				}
				delete(s.calls, s.durable)
			}
		}
		s.syncs++
		return nil
	}
}

func (s *journalStore) List(bucket, _ string) iter.Seq2[chat.Pair, error] {
	values := map[string][]byte{}
	for _, op := range s.ops {
		if put, ok := op.(chat.PutKV); ok && put.Bucket == bucket {
			values[put.Key] = put.Value
		} else if del, ok := op.(chat.DeleteKV); ok {
			delete(values, del.Key)
		}
	}
	return func(yield func(chat.Pair, error) bool) {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if !yield(chat.Pair{Key: key, Value: values[key]}, nil) {
				return
			}
		}
	}
}

type vaultFiles struct{ *vault.Vault }

func (v vaultFiles) Get(id [16]byte) ([]byte, error) {
	value, err := v.Vault.Get(id)
	if errors.Is(err, vault.ErrNotFound) {
		return nil, secret.ErrNone
	}
	return value, err
}

type session struct {
	*Writer
	store   *journalStore
	secrets chat.Vault
	files   vaultFiles
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func login(st *journalStore, open func(string, [32]byte) (*vault.Vault, error)) *session {
	s := &session{store: st, files: vaultFiles{must(open("/vault", [32]byte{1}))}}
	s.Writer = NewWriter(&chat.Config{Store: st, Log: slog.New(slog.DiscardHandler)})
	s.secrets = must(s.OpenVault(identity.UserID{1}, s.files))
	return s
}

func newSession() *session {
	d := storetest.NewDisk()
	return login(&journalStore{disk: d}, vault.Options{FS: d}.Create)
}

func (s *session) afterPowerCut(seed uint64, epoch byte) *session {
	r := rand.New(rand.NewPCG(seed, 1))
	kept := s.store.durable + r.IntN(len(s.store.ops)-s.store.durable+1)
	for at := range s.store.calls {
		kept = min(kept, at)
	}
	d := s.store.disk.PowerCut(r)
	return login(&journalStore{disk: d, ops: slices.Clone(s.store.ops[:kept]), durable: kept, full: s.store.full, epoch: [8]byte{epoch}}, vault.Options{FS: d}.Open)
}

// put writes a row and then its key, as chat does.
func (s *session) put(n byte, lazy bool) (err error) {
	s.Lock()
	defer s.Finish(&err)
	defer s.Lazily(lazy)()
	return errors.Join(s.Commit(context.Background(), chat.PutKV{Bucket: "rows", Key: fmt.Sprint(n)}), s.secrets.Put([16]byte{n}, []byte{n}), s.RowKeys(s.secrets.Commit))
}

func (s *session) burn(n byte) (err error) {
	s.Lock()
	defer s.Finish(&err)
	return errors.Join(s.secrets.Shred([16]byte{n}), s.secrets.Commit())
}

func (s *session) logout() (err error) {
	s.Lock()
	defer s.Finish(&err)
	return s.secrets.Close()
}

func (s *session) has(n byte) bool {
	value, _ := s.secrets.Get([16]byte{n})
	return bytes.Equal(value, []byte{n})
}

// recoverable reports whether the vault's files open a secret, given every entry ever logged.
func (s *session) recoverable(n byte, everWritten []chat.Op) bool {
	_, err := s.files.Get([16]byte{n})
	head := must(readHead(s.files))
	return err == nil || head != nil && slices.ContainsFunc(everWritten, func(op chat.Op) bool {
		put, ok := op.(chat.PutKV)
		return ok && head.open(chat.Pair{Key: put.Key, Value: put.Value})[[16]byte{n}] != nil
	})
}

func TestVaultPowerCutAtEveryWrite(t *testing.T) {
	for _, mode := range []string{"journal", "no journal", "late journal"} {
		t.Run(mode, func(t *testing.T) { cutVaultPower(t, mode, false) })
		t.Run(mode+" and a full disk", func(t *testing.T) { cutVaultPower(t, mode, true) })
	}
}

func cutVaultPower(t *testing.T, mode string, fills bool) {
	play := func(s *session) (kept, burned map[byte]bool) {
		kept, burned = map[byte]bool{}, map[byte]bool{}
		s.store.noJournal = mode != "journal"
		s.Start(nil)
		kept[1] = s.put(1, false) == nil
		_ = s.put(2, false)
		s.store.full = fills
		burned[2] = s.burn(2) == nil
		s.store.full = false
		s.store.noJournal = mode == "no journal"
		_ = s.put(3, true)
		_ = s.put(3, true)           // a late journal has a log only now
		if s.vault.behind() != nil { // the power has failed
			return kept, burned
		}
		s.store.onSync = func() { // commits during a checkpoint
			kept[4] = s.put(4, false) == nil
			_ = s.put(5, false)
		}
		_ = s.vault.checkpoint()
		if rest := s.store.onSync; rest != nil { // the checkpoint had nothing to write
			s.store.onSync = nil
			rest()
		}
		burned[5] = s.burn(5) == nil
		kept[6] = s.put(6, false) == nil
		_ = s.put(7, true)
		_ = s.logout()
		return kept, burned
	}
	s := newSession()
	before := s.store.disk.Changes()
	if kept, burned := play(s); !kept[4] || !burned[2] || !burned[5] {
		t.Fatalf("without a power cut, kept = %v and burned = %v, want all true", kept, burned)
	}
	for trial := range 4 * (s.store.disk.Changes() - before + 1) {
		s := newSession()
		s.store.disk.CutAfter(trial / 4)
		kept, burned := play(s)
		after := s.afterPowerCut(uint64(trial), 0)
		rows := map[string]bool{}
		for p := range after.store.List("rows", "") {
			rows[p.Key] = true
		}
		for n := range byte(8) {
			switch {
			case kept[n] && !after.has(n):
				t.Errorf("trial %d: secret %d is lost, want it kept", trial, n)
			case burned[n] && after.recoverable(n, s.store.ops):
				t.Errorf("trial %d: secret %d is recoverable, want it erased", trial, n)
			case after.has(n) && !rows[fmt.Sprint(n)]:
				t.Errorf("trial %d: got secret %d without its row", trial, n)
			}
		}
		if after.vault.lost {
			t.Errorf("trial %d: the power cut was taken for damage", trial)
		}
	}
}

func TestSupersededSecretIsErasedByTheNextCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSession()
		s.Start(nil)
		must(0, s.put(1, true))
		s.Lock()
		restore := s.Lazily(true)
		must(0, s.RowKeys(func() error { return errors.Join(s.secrets.Shred([16]byte{1}), s.secrets.Commit()) }))
		restore()
		s.Unlock()
		if got := s.recoverable(1, s.store.ops); !got || s.store.syncs != 0 {
			t.Errorf("at first, recoverable = %v after %d syncs, want true after none", got, s.store.syncs)
		}
		time.Sleep(checkpointAfter)
		must(0, s.put(2, true))
		if s.recoverable(1, s.store.ops) {
			t.Error("the secret is recoverable, want it erased")
		}
	})
}

func TestKeyringCommitsAreNeverLazy(t *testing.T) {
	s := newSession()
	s.Start(nil)
	s.Lock()
	defer s.Unlock()
	defer s.Lazily(true)()
	must(0, errors.Join(s.secrets.Put([16]byte{1}, []byte{1}), s.secrets.Commit()))
	if got := s.store.required; got != 1 {
		t.Errorf("required operations = %d, want 1", got)
	}
}

func TestSyncIsOutsideTheLockAndBeforeTheNotice(t *testing.T) {
	s := newSession()
	s.Start(nil)
	var got []string
	s.store.onSync = func() { s.Peek(func() { got = append(got, "sync without the lock") }) }
	s.Lock()
	must(0, s.Commit(t.Context(), chat.PutKV{}))
	s.Announce(func() { got = append(got, "notice") })
	s.Unlock()
	if want := []string{"sync without the lock", "notice"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Seeded histories of writes, erasures, a disk that fills up, and a journal that starts late.
func TestTheDiskIsNeverUsedUnderTheLock(t *testing.T) {
	for seed := range uint64(40) {
		r, s, want := rand.New(rand.NewPCG(seed, 2)), newSession(), map[byte]bool{}
		s.store.noJournal = seed%4 != 0
		s.Start(nil)
		s.store.disk.OnOp = func(op, name string) error {
			free := false
			s.Peek(func() { free = true })
			if !free {
				t.Errorf("seed %d: got %s of %s under the lock, want it afterwards", seed, op, name)
			}
			return nil
		}
		for range 30 {
			s.store.full = r.IntN(4) == 0
			s.store.noJournal = s.store.noJournal && r.IntN(30) > 0
			n := byte(r.IntN(6))
			want[n] = r.IntN(3) > 0
			if !want[n] {
				must(0, s.burn(n))
			} else if err := s.put(n, false); (err != nil) != s.store.full {
				t.Fatalf("seed %d: got %v, want an error only on a full disk", seed, err)
			}
		}
		after := s.afterPowerCut(seed, 0)
		for n, kept := range want {
			if after.has(n) != kept || after.vault.lost {
				t.Errorf("seed %d: secret %d kept = %v and log lost = %v, want %v and false", seed, n, !kept, after.vault.lost, kept)
			}
		}
	}
}

func TestNoWriteOvertakesAKeyThatAFullDiskDelays(t *testing.T) {
	for _, noJournal := range []bool{false, true} {
		s, announced := newSession(), false
		s.store.noJournal = noJournal
		s.Start(nil)
		s.store.full = true
		s.store.disk.OnOp = func(_, _ string) error { return syscall.ENOSPC }
		s.Lock()
		must(0, errors.Join(s.secrets.Put([16]byte{1}, []byte{1}), s.secrets.Commit()))
		s.Announce(func() { announced = true })
		s.store.full = false
		for _, err := range []error{s.Commit(t.Context(), chat.PutKV{}), s.Submit(t.Context(), bundle.Bundle{}, nil), s.Consumed(t.Context(), []bundle.ID{{}})} {
			if !errors.Is(err, chat.ErrFull) {
				t.Errorf("a write after the delayed key: got %v, want ErrFull", err)
			}
		}
		if err := s.unlock(); err == nil || announced {
			t.Errorf("on the full disk: got %v and announced = %v, want an error and false", err, announced)
		}
		s.store.disk.OnOp = nil
		must(0, s.put(2, false))
		if kept := s.afterPowerCut(1, 0).has(1); !kept || !announced {
			t.Errorf("with space again: kept = %v and announced = %v, want both", kept, announced)
		}
	}
}

func TestLargeCommitSyncsOutsideTheLock(t *testing.T) {
	const secrets = 3*maxEntryChanges + 1
	id := func(i int) [16]byte { return [16]byte{byte(i), byte(i >> 8), 1} }
	s := newSession()
	s.Start(nil)
	lockWasFree := false
	s.store.onSync = func() { s.Peek(func() { lockWasFree = true }) }
	s.Lock()
	must(0, s.Commit(t.Context(), chat.PutKV{}))
	for i := range secrets {
		must(0, s.secrets.Put(id(i), []byte{byte(i)}))
	}
	must(0, s.secrets.Commit())
	s.Unlock()
	if !lockWasFree {
		t.Error("the sync ran under the lock, want it after the release")
	}
	after := s.afterPowerCut(1, 0)
	for i := range secrets {
		if got, err := after.secrets.Get(id(i)); !bytes.Equal(got, []byte{byte(i)}) {
			t.Fatalf("secret %d after a power cut = %v, %v; want %d", i, got, err, byte(i))
		}
	}
}

func TestNothingIsAnnouncedAfterAFailedSync(t *testing.T) {
	for failure, want := range map[error][]string{chat.ErrFull: {"call", "first", "second"}, store.ErrBroken: {"second"}} {
		s := newSession()
		s.Start(nil)
		s.store.disk.OnOp = func(_, _ string) error { return failure }
		var got []string
		s.Lock()
		must(0, s.Commit(t.Context(), chat.PutKV{}))
		s.Announce(func() { got = append(got, "first") })
		s.Unlocked(func() error {
			got = append(got, "call")
			return nil
		}, nil)
		s.Unlock()
		must(0, s.put(1, true))
		if len(got) > 0 {
			t.Errorf("%v: got %q, want nothing", failure, got)
		}
		s.store.disk.OnOp = nil
		s.Lock()
		s.Announce(func() { got = append(got, "second") })
		s.Unlock()
		if !slices.Equal(got, want) {
			t.Errorf("after %v: got %q, want %q", failure, got, want)
		}
	}
}

func TestDamagedStoreMakesAnOpenLogFallBack(t *testing.T) {
	for _, open := range []bool{true, false} {
		s := newSession()
		s.Start(nil)
		must(0, s.put(1, false))
		if !open {
			must(0, s.logout())
		}
		if got := secret.NewBox(s.afterPowerCut(1, 1).secrets, identity.PrivateKeyFromSeed([32]byte{1})).FellBack(); got != open {
			t.Errorf("fell back = %v, want %v", got, open)
		}
	}
}

func TestLossOnAFullDiskIsRepairedBeforeTheNextWrite(t *testing.T) {
	s := newSession()
	s.Start(nil)
	must(0, s.put(1, false))
	s.store.full = true
	s = s.afterPowerCut(1, 1)
	repairs := 0
	s.Start(func() error {
		repairs++
		return nil
	})
	if !s.has(1) {
		t.Error("the secret is missing, want it readable on the full disk")
	}
	must(0, s.secrets.Put([16]byte{2}, []byte{2}))
	if err := s.secrets.Commit(); !errors.Is(err, chat.ErrFull) {
		t.Errorf("commit before the repair: got %v, want ErrFull", err)
	}
	s.store.full = false
	must(0, errors.Join(s.put(2, false), s.put(3, false)))
	if repairs != 1 {
		t.Errorf("repairs = %d, want 1", repairs)
	}
}

func TestConstantsMatchTheStore(t *testing.T) {
	got, want := fmt.Sprint(BucketLog, maxSecret), fmt.Sprint(store.BucketVaultLog, vault.MaxSecret)
	if got != want {
		t.Errorf("bucket and size of a secret = %s, want %s", got, want)
	}
}

func FuzzChanges(f *testing.F) {
	f.Add(append(make([]byte, 16), shredMark))
	f.Add(append(make([]byte, 16), 2, 'a', 'b'))
	f.Fuzz(func(t *testing.T, b []byte) {
		want, head := parseChanges(b), logHead{}
		got := head.open(chat.Pair{Key: "name", Value: want.seal(head.key, "name")})
		if !maps.EqualFunc(got, want, func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }) {
			t.Fatalf("changes after a round trip = %v, want %v", got, want)
		}
	})
}
