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

// A world is one unit in one week.
type world struct {
	c      Config
	air    *air
	apart  apart
	log    *slog.Logger
	tell   func(format string, args ...any) // nil: nobody listens
	boards []*board
	people []*person
	ledger ledger
	begin  time.Time
	stick  string // its folder

	mu         sync.Mutex
	violations []string
	known      map[string]bool
}

// newWorld copies the unit into dir.
func newWorld(c Config, u *unit, dir string, a apart, log *slog.Logger) (*world, error) {
	w := &world{c: c, air: newAir(c.Seed), apart: a, log: log, known: map[string]bool{}, stick: stickIn(dir), ledger: ledger{mark: map[string]*message{}}}
	for i, name := range names[:len(u.nodes)] {
		b := &board{w: w, name: name, id: u.nodes[i], root: filepath.Join(dir, name)}
		b.free.Store(-1)
		b.owner = &person{w: w, name: name, id: u.users[i], board: b}
		if err := copyFolder(filepath.Join(u.dir, name), b.dir()); err != nil {
			return nil, err
		}
		w.boards, w.people = append(w.boards, b), append(w.people, b.owner)
	}
	return w, nil
}

// fail notes a violation, the first time it happens.
func (w *world) fail(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	w.say("VIOLATION: %s", line)
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.known[line] {
		w.known[line] = true
		w.violations = append(w.violations, w.clock()+" "+line)
	}
}

// say tells what happens to whoever plays a single week.
func (w *world) say(format string, args ...any) {
	if w.tell != nil {
		w.tell("%s "+format, append([]any{w.clock()}, args...)...)
	}
}

// clock is the time of the week.
func (w *world) clock() string {
	d := time.Since(w.begin)
	return fmt.Sprintf("day %d %02d:%02d:%02d", d/(24*time.Hour)+1, d/time.Hour%24, d/time.Minute%60, d/time.Second%60)
}

// play lets the week happen, then heals everything and checks.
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

// group puts boards with the same number into reach of each other.
func (w *world) group(groups []int) {
	for i, a := range w.boards {
		for j, b := range w.boards[:i] {
			w.air.set(a.id, b.id, groups[i] == groups[j])
		}
	}
}

func (w *world) start(b *board) {
	if b.alive() != nil {
		return
	}
	if w.c.Forgets {
		if err := errors.Join(os.RemoveAll(b.morning()), copyFolder(b.dir(), b.morning())); err != nil {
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
