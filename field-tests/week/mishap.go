package week

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// drawFaults plans the crashes, full disks, clock errors and file corruption of board b during
// outing number i. An outing is a period in which the nodes are on; this one starts at begin.
func (p *plan) drawFaults(i int, begin time.Duration, b *board) {
	f, outing := p.w.c.Faults, p.w.c.Outing
	if r := p.w.rand("kill "+b.name, i); f.has(Kills) && r.IntN(4) == 0 {
		at := randomDuration(r, outing/10, outing*8/10)
		changes := 1 + r.IntN(80)
		pause := randomDuration(r, time.Second, 3*time.Minute)
		p.add("board "+b.name, begin+at, func() { p.w.kill(b, changes, pause) })
	}
	if r := p.w.rand("disk "+b.name, i); f.has(Fulls) && r.IntN(6) == 0 {
		room := []int64{0, 3 << 20, 10 << 20}[r.IntN(3)]
		at := randomDuration(r, 0, outing)
		p.add("disk "+b.name, begin+at, func() { p.w.setFreeSpace(b, room) })
		p.add("disk "+b.name, begin+at+randomDuration(r, outing/4, 9*time.Hour), func() { p.w.setFreeSpace(b, -1) })
	}
	if r := p.w.rand("clock "+b.name, i); f.has(Clocks) && r.IntN(6) == 0 {
		off := []time.Duration{2 * time.Hour, 3 * 24 * time.Hour, 400 * 24 * time.Hour, -2 * time.Hour, -10 * 24 * time.Hour}[r.IntN(5)]
		at := randomDuration(r, -time.Minute, outing)
		p.add("clock "+b.name, begin+at, func() { p.w.setClockError(b, off) })
		p.add("clock "+b.name, begin+at+randomDuration(r, outing/4, 9*time.Hour), func() { p.w.setClockError(b, 0) })
	}
	if r := p.w.rand("damage "+b.name, i); f.has(Damage) && i > 0 && r.IntN(10) == 0 {
		kind := r.IntN(len(recoverableFiles))
		cut := r.IntN(4) == 0
		seed := r.Uint64()
		p.add("board "+b.name, begin-time.Minute, func() { p.w.damage(b, kind, cut, seed) })
	}
}

// randomDuration returns a duration in [from, to).
func randomDuration(r *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(r.Int64N(int64(to-from)))
}

// drawUnitEvents plans the events that concern the whole unit: two revocations in the middle of
// the week, and the visits of the USB drive.
func (p *plan) drawUnitEvents() {
	outings := p.w.outings()
	middle := outings[len(outings)/2]
	if p.w.c.Faults.has(Revocations) {
		p.add("admin", middle+p.w.c.Outing/2, func() { p.w.revoke("user", p.w.people[5]) })
		p.add("admin", middle+p.w.c.Outing*3/4, func() { p.w.revoke("node", p.w.people[6]) })
	}
	if !p.w.c.Faults.has(Stick) {
		return
	}
	for i, begin := range outings {
		r := p.w.rand("stick", i)
		for at := p.w.c.Outing / 8; at < p.w.c.Outing; at += p.w.c.Outing / 4 {
			b := p.w.boards[r.IntN(len(p.w.boards))]
			p.add("stick", begin+at, func() { p.w.carry(b) })
		}
	}
}

// kill crashes a running node after the given number of store writes, and restarts it after pause.
func (w *world) kill(b *board, changes int, pause time.Duration) {
	if b.running() == nil {
		return
	}
	w.trace("%s will be killed after %d changes", b.name, changes)
	b.kill(changes)
	w.trace("%s was killed", b.name)
	time.Sleep(pause)
	w.start(b)
}

func (w *world) setFreeSpace(b *board, room int64) {
	w.trace("the disk of %s has %d bytes left", b.name, room)
	b.free.Store(room)
}

func (w *world) setClockError(b *board, off time.Duration) {
	w.trace("the clock of %s is off by %v", b.name, off)
	b.clockError.Store(int64(off))
}

// revoke has the admin revoke a user (kind "user") or that user's node (kind "node"). It
// retries every minute until the request succeeds.
func (w *world) revoke(kind string, who *person) {
	id := who.id.String()
	if kind == "node" {
		id = who.board.id.String()
	}
	admin := w.people[0]
	err := admin.request(apiCall{method: "POST", path: "/v1/network/revocations", body: map[string]string{"kind": kind, "who": id, "admin_password": adminPassword}}, nil)
	w.trace("the admin revokes the %s of %s: %v", kind, who.name, err)
	if err != nil {
		time.Sleep(time.Minute)
		w.revoke(kind, who)
		return
	}
	who.revoked = kind == "user"
	who.nodeRevoked = kind == "node"
}

// recoverableFiles are patterns of the files in which a flipped bit loses no user data. cut
// says whether that also holds for truncation (node/DAMAGE.md).
var recoverableFiles = []struct {
	name string
	cut  bool
}{
	{"state", true}, {"users/*/keystore", true}, {"users/*/vault/pages", true}, {"users/*/vault/anchor", true},
	{"db/index/MANIFEST", true}, {"db/index/*.sst", false}, {"db/index/*.mem", false}, {"db/payload/*.seg", false},
}

// damage flips a bit in, or truncates, a file that matches recoverableFiles[kind]. It does
// nothing while the node runs.
func (w *world) damage(b *board, kind int, cut bool, seed uint64) {
	if b.running() != nil {
		return
	}
	files, err := filepath.Glob(filepath.Join(b.dir(), recoverableFiles[kind].name))
	if err != nil || len(files) == 0 {
		return
	}
	r := rand.New(rand.NewPCG(seed, 0))
	name := files[r.IntN(len(files))]
	what, err := corruptFile(name, cut && recoverableFiles[kind].cut, r)
	if err != nil {
		w.fail("%v", err)
	}
	w.trace("%s: %s %s", b.name, strings.TrimPrefix(name, b.dir()), what)
}

// corruptFile flips a bit, or truncates the file, in a random sector that is not all zeros, and
// describes the damage. It preserves the modification time, as a failing disk would.
func corruptFile(name string, cut bool, r *rand.Rand) (what string, err error) {
	raw, err := os.ReadFile(name)
	if err != nil {
		return "", err
	}
	info, err := os.Stat(name)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.Chtimes(name, time.Time{}, info.ModTime())) }()
	var full []int // offsets of the sectors that are not all zeros
	for at := 0; at < len(raw); at += 512 {
		if !allZero(raw[at:min(at+512, len(raw))]) {
			full = append(full, at)
		}
	}
	if len(full) == 0 {
		return "holds nothing", nil
	}
	at := full[r.IntN(len(full))]
	at += r.IntN(min(512, len(raw)-at))
	if cut {
		return fmt.Sprintf("is cut at %d of %d", at, len(raw)), os.Truncate(name, int64(at))
	}
	raw[at] ^= 1 << r.IntN(8)
	return fmt.Sprintf("has a flipped bit at %d of %d", at, len(raw)), os.WriteFile(name, raw, 0o600)
}
