package gateway

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"outrider/mesh/identity"
	"outrider/store/keep"
)

const driveLimit = 1 << 20

// A site is a node that only drives reach. It has no mesh agent, so it can send nothing else.
type site struct {
	Trust
	t       testing.TB
	key     identity.PrivateKey
	keyFile string
	held    []byte // one byte stands for each secret, the newest first
	revoked identity.NodeID
	full    bool // it cannot store a secret
}

func newSite(t testing.TB) *site {
	return &site{t: t, key: newKey(t), keyFile: filepath.Join(t.TempDir(), "keys"), held: []byte{1}}
}

func secretOf(n byte) []byte { return bytes.Repeat([]byte{n}, secretSize) }

func (s *site) id() identity.NodeID { return identity.NodeID(s.key.Public()) }
func (s *site) Hello() []byte       { return []byte("certificate") }
func (s *site) Held() []byte        { return s.held }

func (s *site) Give(_ identity.NodeID, held []byte) (given []byte, err error) {
	for _, n := range s.held {
		if !slices.Contains(held, n) {
			given = append(given, secretOf(n)...)
		}
	}
	return given, nil
}

func (s *site) Take(_ identity.NodeID, given []byte) error {
	if s.full {
		return errors.New("disk full")
	}
	s.learn(given...)
	return nil
}

// learn adds secrets, and keeps the newest 16 as the roster does.
func (s *site) learn(secrets ...byte) {
	all := slices.Compact(slices.Sorted(slices.Values(append(secrets, s.held...))))
	slices.Reverse(all)
	s.held = all[:min(len(all), 16)]
}

func (s *site) secrets() (all []identity.NetworkSecret) {
	for _, n := range s.held {
		all = append(all, identity.NetworkSecret{Generation: uint32(n), Secret: [32]byte(secretOf(n))})
	}
	return all
}

func (s *site) restarted() *Drives {
	member := func(id identity.NodeID) bool { return id != s.revoked }
	return New(Deps{Key: s.key, Trust: s, Secrets: s.secrets, Member: member, Log: slog.New(slog.DiscardHandler)}).Drives(s.keyFile)
}

func (s *site) wantHeld(when string, held ...byte) {
	s.t.Helper()
	if !bytes.Equal(s.held, held) {
		s.t.Fatalf("secrets %s = %v, want %v", when, s.held, held)
	}
}

// tour takes a hand-over file to each site in turn. Each has restarted since the last visit.
func tour(file []byte, stops ...*site) []byte {
	for _, s := range stops {
		var err error
		file, err = s.restarted().Exchange(file, driveLimit)
		if err != nil {
			s.t.Fatal(err)
		}
	}
	return file
}

func TestADriveBringsSecretsInOneTrip(t *testing.T) {
	base, behind, far := newSite(t), newSite(t), newSite(t)
	drive := tour(nil, far, base)
	base.learn(2, 3, 4)
	behind.learn(2)
	drive = tour(drive, base, behind, behind, behind, behind, far)
	far.wantHeld("after one trip", 4, 3, 2, 1)
	for _, s := range parseSlots(tour(drive, behind, base)) {
		want(t, "grants when all have the secrets", len(s.Grants), 0)
	}
}

func TestADriveNeedsARoundTripAfterALoss(t *testing.T) {
	for name, lose := range map[string]func(drive []byte, far *site) ([]byte, error){
		"new drive":      func([]byte, *site) ([]byte, error) { return nil, nil },
		"truncated file": func(d []byte, _ *site) ([]byte, error) { return d[:len(d)/2], nil },
		"missing keys":   func(d []byte, far *site) ([]byte, error) { return d, keep.Remove(far.keyFile) },
		"damaged keys": func(d []byte, far *site) ([]byte, error) {
			return d, errors.Join(keep.Remove(far.keyFile), os.WriteFile(far.keyFile, []byte{1}, 0o600))
		},
	} {
		base, far := newSite(t), newSite(t)
		drive, err := lose(tour(nil, far), far)
		want(t, name, err, nil)
		base.learn(2)
		drive = tour(drive, base, far)
		far.wantHeld("after one trip with "+name, 1)
		tour(drive, base, far)
		far.wantHeld("after three trips with "+name, 2, 1)
	}
}

func TestADriveNeedsOneCommonSecret(t *testing.T) {
	base, far := newSite(t), newSite(t)
	base.learn(2)
	far.learn(3)
	drive := tour(nil, far, base, far, base)
	base.wantHeld("after both sites made one", 3, 2, 1)
	far.wantHeld("after both sites made one", 3, 2, 1)
	for n := range byte(15) {
		base.learn(4 + n)
	}
	tour(drive, base, far)
	far.wantHeld("after 15 more", base.held...)
}

func TestAGrantStaysOnTheDriveUntilItIsStored(t *testing.T) {
	base, far := newSite(t), newSite(t)
	base.learn(2)
	far.full = true
	drive := tour(nil, far, base, far)
	far.full = false
	tour(drive, far)
	far.wantHeld("once there is room", 2, 1)
}

func TestARevokedNodeGetsNoSecretByDrive(t *testing.T) {
	base, far, thief := newSite(t), newSite(t), newSite(t)
	drive := tour(nil, thief, far)
	base.revoked = thief.id()
	base.learn(2)
	drive = tour(drive, base, thief, base, thief)
	thief.wantHeld("of the revoked node", 1)

	var readable []byte // with the old secret
	at := driveAddress(thief.secrets()[0])
	for _, s := range parseSlots(drive) {
		for _, payload := range slices.Concat(s.Requests, s.Grants) {
			plain, _ := identity.Open(at.key(), payload, at.tag[:])
			readable = append(readable, plain...)
		}
	}
	id := far.id()
	want(t, "a finder reads a node id", bytes.Contains(drive, id[:8]), false)
	want(t, "the revoked node reads a node id", bytes.Contains(readable, id[:]), true)
	want(t, "it reads the new secret", bytes.Contains(readable, secretOf(2)), false)
	want(t, "it reads a certificate", bytes.Contains(readable, far.Hello()), false)
	tour(drive, far)
	far.wantHeld("of the member", 2, 1)
}

func TestAKeyForDrivesOutlivesOneHandOverOnly(t *testing.T) {
	base, far := newSite(t), newSite(t)
	first, second := tour(nil, far), tour(nil, far)
	base.learn(2)
	recording := tour(first, base)
	first = tour(recording, far)
	base.learn(3)
	tour(second, base, far)
	far.wantHeld("from a second drive", 3, 2, 1)

	tour(first, base, far)
	far.held = []byte{1}
	tour(recording, far)
	far.wantHeld("from a recording, two keys later", 1)
}

func TestAFullHandOverFileDropsTheOldestRequest(t *testing.T) {
	a, b, c := newSite(t), newSite(t), newSite(t)
	drive := tour(nil, a, b)
	drive, err := c.restarted().Exchange(drive, len(drive))
	want(t, "exchange", err, nil)
	slots := parseSlots(drive)
	want(t, "slots", len(slots), 2)
	want(t, "the last slot's node", c.restarted().requestOf(slots[1]).signer, b.id())
}

func FuzzHandOverFile(f *testing.F) {
	base, far := newSite(f), newSite(f)
	base.learn(2)
	f.Add(tour(nil, far, base))
	f.Fuzz(func(t *testing.T, file []byte) {
		drives := base.restarted()
		next, err := drives.Exchange(file, driveLimit)
		want(t, "exchange", err, nil)
		want(t, "the first slot's node", drives.requestOf(parseSlots(next)[0]).signer, base.id())
	})
}
