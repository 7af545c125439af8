package files

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/bench"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// runLimit is for one run of one program.
const runLimit = 10 * time.Minute

// nodes are two nodes in contact; alice at A and bob at B are logged in.
type nodes struct {
	*bench.Pair
	b      *testing.B
	ctx    context.Context
	dir    string
	tokens map[*scenario.Box]string

	mu  sync.Mutex
	cpu time.Duration // of the commands
	rss float64
}

// withNodes makes fresh nodes for one run, and removes them after it.
func withNodes(b *testing.B, run func(*nodes)) {
	ctx, cancel := context.WithTimeout(b.Context(), runLimit)
	defer cancel()
	n := &nodes{b: b, ctx: ctx, dir: bench.Dir(b), tokens: map[*scenario.Box]string{}}
	var err error
	n.Pair, err = bench.NewPair(ctx, "lan", bench.Loopback(n.dir, bench.Binary(b)))
	n.must(err)
	defer n.Kill()
	n.Profile(b)
	n.must(n.Up(ctx))
	n.login(n.A, "alice")
	n.login(n.B, "bob")
	n.await("alice to have bob's keys", func() (bool, error) {
		users, err := n.A.API.Users(ctx)
		return slices.ContainsFunc(users, func(u wire.User) bool { return u.Name == "bob" && u.HasKeys }), err
	})
	run(n)
	n.must(n.Stop())
	for _, name := range []string{"a/db", "b/db", "stick", "out"} { // the profiles stay
		n.must(os.RemoveAll(filepath.Join(n.dir, name)))
	}
}

func (n *nodes) must(err error) {
	n.b.Helper()
	if err != nil {
		n.b.Fatal(err)
	}
}

func (n *nodes) await(what string, ask func() (bool, error)) {
	n.b.Helper()
	n.must(scenario.Poll(n.ctx, what, ask))
}

// login gives one session to the commands and one to the benchmark.
func (n *nodes) login(box *scenario.Box, user string) {
	n.await(user+" to log in", func() (bool, error) {
		_, err := box.API.Login(n.ctx, user, scenario.UserPassword)
		return err == nil, err
	})
	var s wire.Session
	n.must(scenario.NewClient(box.Socket()).Do(n.ctx, "POST", "/v1/session", wire.Login{User: user, Password: scenario.UserPassword}, &s))
	n.tokens[box] = s.Token
}

func (n *nodes) folder(name string) string {
	path := filepath.Join(n.dir, name)
	n.must(os.Mkdir(path, 0o750))
	return path
}

// part ends the contact for good. Neither node dials the other then.
func (n *nodes) part() {
	n.must(n.B.API.SetLink(n.ctx, n.AID, false))
	n.must(n.A.API.SetLink(n.ctx, n.BID, false))
	n.must(n.Part(n.ctx))
}

func (n *nodes) command(box *scenario.Box, args ...string) {
	n.b.Helper()
	n.must(n.run(box, args...))
}

// run runs outrider at a node and books what it used.
func (n *nodes) run(box *scenario.Box, args ...string) error {
	cmd := exec.CommandContext(n.ctx, bench.Binary(n.b), append([]string{"--dir", box.Dir, "--json"}, args...)...)
	cmd.Env = append(os.Environ(), "OUTRIDER_TOKEN="+n.tokens[box])
	var complaint bytes.Buffer
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("outrider %s: %w: %s%s", args[0], err, out, &complaint)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cpu += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	n.rss = max(n.rss, float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)/1024)
	return nil
}

// awaitMessage returns the id that bob's only file has at his node.
func (n *nodes) awaitMessage() string {
	var page wire.MessagePage
	n.await("the file's message", func() (bool, error) {
		err := n.B.API.Do(n.ctx, "GET", "/v1/files", nil, &page)
		return len(page.Messages) == 1, err
	})
	return page.Messages[0].ID
}

// spent is the processor time of A, B and the commands so far.
func (n *nodes) spent() (cpu [3]time.Duration) {
	for i, box := range []*scenario.Box{n.A, n.B} {
		var err error
		cpu[i], err = bench.CPU(box.Pid())
		n.must(err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	cpu[2] = n.cpu
	return cpu
}

func (n *nodes) syncs() (sum uint64) {
	for _, box := range []*scenario.Box{n.A, n.B} {
		count, err := bench.Syncs(n.ctx, box)
		n.must(err)
		sum += count
	}
	return sum
}

// A step is a part of the way.
type step struct {
	name string
	do   func()
}

// measure takes the steps and adds what they cost to f.
func (n *nodes) measure(f *figures, steps ...step) {
	defer n.watchMemory(f)()
	for _, s := range steps {
		before, syncs, start := n.spent(), n.syncs(), time.Now()
		s.do()
		took, cpu := time.Since(start), n.spent()
		for i := range cpu {
			cpu[i] -= before[i]
			f.cpu += cpu[i]
		}
		f.took += took
		if testing.Verbose() {
			n.b.Logf("%-10s %6.2f s; processor: sender %.2f, receiver %.2f, commands %.2f; %d syncs of the databases",
				s.name, took.Seconds(), cpu[0].Seconds(), cpu[1].Seconds(), cpu[2].Seconds(), n.syncs()-syncs)
		}
	}
	f.runs++
}

// watchMemory samples the nodes: the kernel's own peak would be that of the login.
func (n *nodes) watchMemory(f *figures) (stop func()) {
	ctx, cancel := context.WithCancel(n.ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			for _, box := range []*scenario.Box{n.A, n.B} {
				rss, _ := bench.RSS(box.Pid()) // a node that is gone fails its step
				f.rss = max(f.rss, rss)
			}
		}
	})
	return func() {
		cancel()
		watcher.Wait()
		f.rss = max(f.rss, n.rss)
	}
}
