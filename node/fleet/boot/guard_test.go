package boot

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/fleet/note"
	"outrider/node/fleet/note/notetest"
)

// Programs are scripts. One that answers says so in a file.
const (
	answers = "#!/bin/sh\necho 2.0.0 >\"$1\"\nexec sleep 600\n"
	hangs   = "#!/bin/sh\nexec sleep 600\n"
	fails   = "#!/bin/sh\nexit 9\n"
)

type box struct {
	*testing.T
	dir     string
	network notetest.Network
	admin   notetest.Admin
	contact bool
	failing bool // the node is expected to end with an error

	storeStopped func() bool // the node's answer; may be nil
}

func newBox(t *testing.T) *box {
	n := notetest.New(t)
	return &box{T: t, dir: t.TempDir(), network: n, admin: n.Admin(identity.RoleAdmin, 1), contact: true}
}

func (b *box) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func writes(text string) func(io.Writer) error {
	return func(w io.Writer) error { _, err := io.WriteString(w, text); return err }
}

func (b *box) setup(version, program string) (Setup, note.Program) {
	o := b.network.Package(version, []byte(program))
	b.must(Place(b.dir, o.Programs[0], writes(program)))
	return Setup{Package: b.admin.Sign(o), Root: b.network.Root.Raw()}, o.Programs[0]
}

func (b *box) trial(version, program string, starts int) {
	var s State
	setup, _ := b.setup(version, program)
	s.Begin(Trial{Setup: setup, Update: true, Order: 5, Contact: true, Starts: starts})
	b.must(s.Save(b.dir))
}

// start runs a guard until the installed node runs, or until so much is true of a child.
func (b *box) start(enough func(State) bool) (installed bool, s State) {
	b.Helper()
	ctx, done := context.WithTimeout(b.Context(), time.Minute)
	defer done()
	sign := filepath.Join(b.TempDir(), "sign")
	g := &Guard{
		Dir: b.dir, Version: "1.0.0", Args: []string{sign}, Env: os.Environ(), Log: slog.New(slog.DiscardHandler),
		Become: func() error { return nil }, Busy: func() bool { return false },
		Network: func() (identity.NetworkID, bool) { return b.network.Root.ID(), true },
		Here:    func(context.Context) error { installed = true; done(); return nil },
		Ask: func(context.Context) (Sign, error) {
			raw, _ := os.ReadFile(sign)
			if len(raw) == 0 {
				return Sign{}, errors.New("silent")
			}
			return Sign{Version: strings.TrimSpace(string(raw)), Contact: b.contact, DiskFailing: b.storeStopped != nil && b.storeStopped()}, nil
		},
		Up: func() {
			go func() {
				for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
					if s, _ := Load(b.dir); enough(s) {
						done()
					}
				}
			}()
		},
	}
	if err := g.Run(ctx); (err != nil) != b.failing {
		b.Fatalf("the supervisor ended with: %v", err)
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		b.Fatal("no verdict")
	}
	s, err := Load(b.dir)
	b.must(err)
	return installed, s
}

func proven(s State) bool { return s.Trial == nil && s.Proven.Package != nil }

func TestTrials(t *testing.T) {
	for _, c := range []struct {
		why, version, program string
		starts                int
	}{
		{"", "2.0.0", answers, 0},
		{"", "2.0.0", answers, maxStarts - 1},
		{note.Interrupted, "2.0.0", answers, maxStarts},
		{note.CannotStart, "2.0.0", fails, 0},
		{note.CannotStart, "2.0.0", "no program at all", 0},
		{note.Silent, "2.0.0", hangs, 0},
		{note.NoContact, "2.0.0", answers, 0},
		{note.WrongVersion, "3.0.0", answers, 0},
		{note.NotNewer, "1.0.0", answers, 0},
	} {
		t.Run(c.why, func(t *testing.T) {
			if c.why == note.Silent {
				defer func(was bounds) { firstAnswer = was }(firstAnswer)
				firstAnswer.least = 0
			}
			b := newBox(t)
			b.contact = c.why != note.NoContact
			b.trial(c.version, c.program, c.starts)
			installed, s := b.start(proven)
			if s.Update.Why != c.why || installed != (c.why != "") || proven(s) == installed || s.Trial != nil || s.Update.Order != 5 {
				t.Errorf("installed %v, %+v", installed, s.Update)
			}
		})
	}
}

// A start is counted on the disk before the program runs, as a power cut would find it.
// A stop in good order takes that back.
func TestPowerCutsCountAndStopsDoNot(t *testing.T) {
	b := newBox(t)
	var s State
	setup, _ := b.setup("2.0.0", answers)
	s.Begin(Trial{Setup: setup, Update: true, Watch: time.Hour})
	b.must(s.Save(b.dir))
	if _, s = b.start(func(s State) bool { return s.Trial.Starts == 1 }); s.Trial == nil || s.Trial.Starts != 0 {
		t.Errorf("%+v", s.Trial)
	}
}

func TestAFailedTrialGoesBackToTheProvenUpdate(t *testing.T) {
	b := newBox(t)
	var s State
	s.Proven, _ = b.setup("2.0.0", answers)
	next, _ := b.setup("3.0.0", fails)
	s.Begin(Trial{Setup: next, Update: true})
	b.must(s.Save(b.dir))
	if installed, s := b.start(proven); installed || s.Proven.Version() != "2.0.0" || s.Update.State != note.Back {
		t.Errorf("installed %v, %+v", installed, s.Update)
	}
}

func TestOnlyProvenProgramsStart(t *testing.T) {
	for name, spoil := range map[string]func(*box, *Setup, note.Program){
		"sound": nil,
		"changed": func(b *box, _ *Setup, p note.Program) {
			b.must(os.WriteFile(Path(b.dir, p), []byte(answers+"#"), 0o700))
		},
		"gone":      func(b *box, _ *Setup, p note.Program) { b.must(os.Remove(Path(b.dir, p))) },
		"signature": func(_ *box, s *Setup, _ note.Program) { s.Package[len(s.Package)-1] ^= 1 },
		"older":     func(b *box, s *Setup, _ note.Program) { *s, _ = b.setup("0.9.0", answers) },
		"by an admin for policy": func(b *box, s *Setup, _ note.Program) {
			b.admin = b.network.Admin(identity.RoleConfig, identity.Appointed)
			*s, _ = b.setup("2.0.0", answers)
		},
		"of another network": func(b *box, _ *Setup, _ note.Program) { b.network = notetest.New(b.T) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBox(t)
			setup, p := b.setup("2.0.0", answers)
			if spoil != nil {
				spoil(b, &setup, p)
			}
			b.must(State{Proven: setup}.Save(b.dir))
			if installed, s := b.start(proven); installed != (spoil != nil) || proven(s) == installed {
				t.Errorf("the installed program runs: %v", installed)
			}
		})
	}
}

func TestAProgramIsWholeOrNotThere(t *testing.T) {
	b := newBox(t)
	kept, _ := b.setup("2.0.0", answers)
	b.setup("1.5.0", fails)
	p := b.network.Package("3.0.0", []byte(hangs)).Programs[0]
	if err := Place(b.dir, p, writes(hangs[:9])); !errors.Is(err, ErrHash) || Check(b.dir, p) == nil {
		t.Error(err)
	}
	b.must(os.WriteFile(Path(b.dir, p)+".part", nil, 0o700)) // as a power cut leaves it
	b.must(State{Proven: kept}.Tidy(b.dir, p))
	if left, _ := os.ReadDir(filepath.Join(b.dir, Folder)); len(left) != 1 {
		t.Error(left)
	}
}

func FuzzState(f *testing.F) {
	f.Add([]byte(`{"proven":{"package":"AA==","root":"AA=="},"trial":{"update":true}}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if s, err := parse(raw); err == nil && s.Setup().Version() != "" {
			t.Error("a package that nobody has signed")
		}
	})
}

func TestRepeatedFailedStartsRollBack(t *testing.T) {
	defer func(was time.Duration) { fallbackWatch = was }(fallbackWatch)
	fallbackWatch = 0
	for previous, want := range map[string]string{answers: "2.0.0", fails + "#": "3.0.0"} {
		b := newBox(t)
		var s State
		s.Proven, _ = b.setup("2.0.0", previous)
		bad, _ := b.setup("3.0.0", fails)
		s.Begin(Trial{Setup: bad, Update: true})
		s.end("")
		b.must(errors.Join(s.Save(b.dir), s.Tidy(b.dir, note.Program{})))
		b.failing = true
		for range maxStarts {
			if _, s = b.start(proven); s.Proven.Version() != "3.0.0" {
				t.Fatal("rolled back too early")
			}
		}
		b.failing = previous != answers // if nothing starts, nothing is given up
		if _, s = b.start(proven); s.Proven.Version() != want || (s.Update.Why == note.FailedStarts) == b.failing {
			t.Errorf("runs %s, want %s: %+v", s.Proven.Version(), want, s.Update)
		}
	}
}

func TestAPowerCutOfAWorkingNodeIsNoFailedStart(t *testing.T) {
	b := newBox(t)
	b.must(MakeFolder(b.dir))
	g := &Guard{Dir: b.dir}
	for answeredIn, want := range map[string]int{"": 1, bootID(): 1, "an earlier boot": 0} {
		if g.saveStarts(starts{1, answeredIn}); g.failedStarts() != want {
			t.Errorf("answered in %q: want %d", answeredIn, want)
		}
	}
}
