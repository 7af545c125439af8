package week

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// A world is one run of the simulation: the nodes, their users and network, the ledger of
// messages, and the violations found.
type world struct {
	c        Config
	network  *memNetwork
	pool     realTimePool
	log      *slog.Logger
	tracef   func(format string, args ...any) // receives the trace of events; may be nil
	boards   []*board
	people   []*person
	ledger   ledger
	begin    time.Time
	driveDir string // directory of the simulated USB drive

	mu         sync.Mutex
	violations []string
	known      map[string]bool // texts of the violations, to skip repeats
}

// newWorld copies the unit's data directories into dir. It starts no node.
func newWorld(c Config, u *unit, dir string, a realTimePool, log *slog.Logger) (*world, error) {
	w := &world{c: c, network: newMemNetwork(c.Seed), pool: a, log: log, known: map[string]bool{}, driveDir: driveDirIn(dir), ledger: ledger{byLabel: map[string]*message{}}}
	for i, name := range names[:len(u.nodes)] {
		b := &board{w: w, name: name, id: u.nodes[i], root: filepath.Join(dir, name)}
		b.free.Store(-1)
		b.owner = &person{w: w, name: name, id: u.users[i], board: b}
		if err := copyFolder(filepath.Join(u.dir, name), b.dir()); err != nil {
			return nil, err
		}
		w.boards = append(w.boards, b)
		w.people = append(w.people, b.owner)
	}
	return w, nil
}

// fail records a violation, unless one with the same text is already recorded.
func (w *world) fail(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	w.trace("VIOLATION: %s", line)
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.known[line] {
		w.known[line] = true
		w.violations = append(w.violations, w.clock()+" "+line)
	}
}

// trace logs an event with the simulated time, if tracing is on.
func (w *world) trace(format string, args ...any) {
	if w.tracef != nil {
		w.tracef("%s "+format, append([]any{w.clock()}, args...)...)
	}
}

// clock formats the time since the start of the week.
func (w *world) clock() string {
	d := time.Since(w.begin)
	return fmt.Sprintf("day %d %02d:%02d:%02d", d/(24*time.Hour)+1, d/time.Hour%24, d/time.Minute%60, d/time.Second%60)
}

// play runs the week's plan, ends all faults, checks the messages and stops the nodes.
func (w *world) play() {
	w.begin = time.Now()
	p := newPlan(w)
	var actors sync.WaitGroup
	for _, list := range p.lists {
		actors.Go(func() {
			for _, e := range list {
				time.Sleep(time.Until(w.begin.Add(e.at)))
				e.do()
			}
		})
	}
	actors.Wait()
	w.heal()
	w.check()
	for _, b := range w.boards {
		w.halt(b)
	}
}

// partition puts boards i and j in range of each other exactly if groups[i] == groups[j].
func (w *world) partition(groups []int) {
	for i, a := range w.boards {
		for j, b := range w.boards[:i] {
			w.network.setInRange(a.id, b.id, groups[i] == groups[j])
		}
	}
}

// start starts a node that is off. A failure is a violation, unless the disk is full.
func (w *world) start(b *board) {
	if b.running() != nil {
		return
	}
	if w.c.Forgets {
		if err := errors.Join(os.RemoveAll(b.startCopyDir()), copyFolder(b.dir(), b.startCopyDir())); err != nil {
			w.fail("%v", err)
		}
	}
	if err := b.up(); err != nil && b.free.Load() != 0 {
		w.fail("%v", err)
	}
}

func (w *world) halt(b *board) {
	if err := b.down(); err != nil {
		w.fail("%s ended with: %v", b.name, err)
	}
}
