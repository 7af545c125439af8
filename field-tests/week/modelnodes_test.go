package week

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing/synctest"
	"time"

	"outrider/mesh/identity/kdf"
	"outrider/node/api/wire"
	backups "outrider/node/board"
)

// boot starts a node that is off. Nobody is logged in.
func (m *model) boot(h *host) {
	if h.running() != nil {
		return
	}
	h.started, h.segments = m.now, m.segmentSizes(h)
	if h.stops && !h.stoppedAt.IsZero() {
		h.clockError.Add(-int64(time.Since(h.stoppedAt)))
	}
	m.start(h.board)
}

// switchOn starts a node, and its people log in.
func (m *model) switchOn(h *host) error {
	if h.wrecked || h.belowFloor() {
		return errImpossible
	}
	m.boot(h)
	for _, u := range m.residents(h) {
		m.must(m.login(u))
	}
	return nil
}

// endSessions takes a last look for the people of a node that is about to stop.
func (m *model) endSessions(h *host) {
	for _, u := range m.residents(h) {
		m.look(u)
		u.token = ""
	}
	for _, u := range m.users {
		if u.visit != nil && u.visit.host == h {
			m.lookAsVisitor(u)
		}
	}
}

func (m *model) switchOff(h *host) error {
	if h.running() == nil {
		return errOff
	}
	m.endSessions(h)
	m.halt(h.board)
	h.stoppedAt = time.Now()
	return nil
}

func (m *model) restart(h *host, meanwhile func() error) error {
	if err := m.switchOff(h); err != nil {
		return err
	}
	m.must(meanwhile())
	m.boot(h)
	return nil
}

// skip lets a night or weeks pass with everything switched off, which costs no processor time.
// Then the same nodes run again, and the same people log in.
func (m *model) skip(_ *user, span string) error {
	d, err := readSpan(span)
	m.must(err)
	m.confirmNewKeys()
	running := slices.DeleteFunc(slices.Clone(m.hosts), func(h *host) bool { return h.running() == nil })
	loggedIn := slices.DeleteFunc(slices.Clone(m.users), func(u *user) bool { return u.token == "" || u.belowFloor() })
	for _, h := range running {
		m.must(m.switchOff(h))
	}
	sleep := func(string) error { time.Sleep(d); return nil }
	if m.geo.core != nil {
		m.must(m.onDisk(byCore, sleep))
	} else {
		time.Sleep(d)
	}
	for _, h := range running {
		m.boot(h)
	}
	for _, u := range loggedIn {
		m.must(m.login(u))
	}
	return nil
}

// dispensable tells whether a node has neither an admin's keys nor the archive.
func (m *model) dispensable(h *host) bool { return slices.Contains(m.hosts[admins:archiver], h) }

// wreck destroys a node. Nobody revokes it.
func (m *model) wreck(h *host) error {
	if h.wrecked || !m.dispensable(h) {
		return errImpossible
	}
	_ = m.switchOff(h) // it may be off already
	for _, u := range m.residents(h) {
		u.lost = true
	}
	h.wrecked, h.rolledBackAt = true, m.now
	return nil
}

func (h *host) backupFile() string { return filepath.Join(h.root, "backup") }

func (m *model) backUp(h *host) error {
	if h.running() == nil {
		return errOff
	}
	_, err := backups.Save(context.Background(), backups.Saving{Dir: h.dir(), File: h.backupFile(), Password: []byte(userPassword), Cost: kdf.Floor()})
	m.must(err)
	h.backup = m.now
	return nil
}

func (m *model) restore(h *host) error {
	// Restores are told apart by the minute of the node's clock.
	if h.backup == 0 || !h.restored.IsZero() && h.wrongClock {
		return errImpossible
	}
	return m.restart(h, func() error {
		f, err := os.Open(h.backupFile())
		if err != nil {
			return err
		}
		defer f.Close()
		h.kills++
		m.noteRollback(h, h.backup)
		time.Sleep(max(time.Second, time.Until(h.restored.Add(2*time.Minute))))
		h.restored = time.Now()
		_, err = backups.Restore(context.Background(), backups.Restoring{Dir: h.dir(), File: f, Password: []byte(userPassword), Now: time.Now().Add(time.Duration(h.clockError.Load()))})
		return err
	})
}

func (m *model) noteRollback(h *host, since int) {
	h.rolledBackAt = m.now
	for _, u := range m.residents(h) {
		u.restores = append(u.restores, rollback{since, m.now})
		u.loggedIn = 0
		u.forgetView()
	}
}

// loseJournal is a power cut that zeroes the journal. It can undo all that the store has taken since its start.
func (m *model) loseJournal(h *host) error {
	l := h.running()
	if l == nil {
		return errOff
	}
	m.endSessions(h)
	synctest.Wait()
	h.crash(l)
	_ = h.down() // the killed node's result does not matter
	// The files go back into the same directory, or the node would take itself for a restored copy.
	atCrash := filepath.Join(h.root, fmt.Sprint(h.kills+1))
	m.must(os.RemoveAll(filepath.Join(h.dir(), "db")))
	m.must(os.Remove(filepath.Join(atCrash, "place")))
	m.must(copyFolder(atCrash, h.dir()))
	m.must(os.RemoveAll(atCrash))
	m.must(zeroBytes(filepath.Join(h.dir(), "db", "journal"), 0, 1<<20))
	m.noteRollback(h, h.started)
	m.boot(h)
	return nil
}

func zeroBytes(name string, at int64, n int) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(make([]byte, n), at)
	return errors.Join(err, f.Close())
}

func (m *model) segmentSizes(h *host) map[string]int64 {
	files, err := filepath.Glob(filepath.Join(h.dir(), "db", "payload", "*.seg"))
	m.must(err)
	sizes := map[string]int64{}
	for _, name := range files {
		if info, err := os.Stat(name); err == nil {
			sizes[name] = info.Size()
		}
	}
	return sizes
}

// damageKeys zeroes a sector in each bundle since the node's start that is large enough to hold a key.
func (m *model) damageKeys(h *host) error {
	const header, lengthAt, keyBytes, sectorAt, sector = 20, 16, 1100, 200, 512 // of a record
	return m.restart(h, func() error {
		for name, size := range m.segmentSizes(h) {
			raw, err := os.ReadFile(name)
			if err != nil {
				return err
			}
			for at := h.segments[name]; at+header <= size; {
				length := int64(binary.BigEndian.Uint32(raw[at+lengthAt:]))
				if length > keyBytes && at+header+length <= size {
					m.trace("%s loses a bundle of %d bytes", h.name, length)
					m.must(zeroBytes(name, at+header+sectorAt, sector))
				}
				at += header + length
			}
		}
		return nil
	})
}

// setClock restarts a node with its clock off by so much. One node of a script has a faulty clock:
// several that agree are evidence, by design.
func (m *model) setClock(u *user, offset string) error {
	off, err := time.ParseDuration(offset)
	m.must(err)
	if slices.ContainsFunc(m.hosts, func(h *host) bool { return h != u.host && h.wrongClock }) {
		return errImpossible
	}
	return m.restart(u.host, func() error {
		u.clockError.Store(int64(off))
		u.wrongClock = u.wrongClock || off != 0
		return nil
	})
}

// correctClock ends a node's wrong clock, and has its operator confirm the date.
func (m *model) correctClock(h *host) {
	_ = m.switchOff(h) // it may be off already
	h.clockError.Store(0)
	h.forged.Store(false)
	h.stoppedAt = time.Time{}
	m.boot(h)
	m.must(h.operate("POST /v1/clock/confirm", wire.ClockConfirmation{Now: time.Now()}, nil))
}

// split takes one or two nodes out of reach of all others.
func (m *model) split(u *user, with string) error {
	u.side = m.now
	if with != "-" {
		m.named(with).side = m.now
	}
	m.connect()
	return nil
}

// leave takes a node away from its site and from all ways.
func (m *model) leave(h *host) error {
	if h.side < 0 {
		return errImpossible
	}
	h.homeSide, h.side = h.side, -m.now
	m.setAllAccess(h, cut)
	return nil
}

func (m *model) comeHome(h *host) error {
	if h.side < 0 {
		h.side = h.homeSide
	}
	m.setAllAccess(h, working)
	return nil
}

// connect puts the nodes of each side into reach of each other, and those that a link joins.
func (m *model) connect() {
	for i, a := range m.hosts {
		for _, b := range m.hosts[:i] {
			m.network.setInRange(a.id, b.id, a.side == b.side || m.geo.joins(byLink, a, b))
		}
	}
}

func (m *model) meet() {
	for _, h := range m.hosts {
		h.side = 0
	}
	m.connect()
}
