package note_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"outrider/mesh/identity"
	"outrider/node/fleet/note"
	"outrider/node/fleet/note/notetest"
)

func orders(n notetest.Network) []note.Order {
	node := make([]byte, 32)
	return []note.Order{
		{Kind: note.Ask, Number: 1},
		{Kind: note.Name, Number: 1, Node: node, Name: "vehicle 3"},
		{Kind: note.Settings, Number: 1, Node: node, Set: map[string]string{"profile": `"wifi"`}},
		n.Package("1.2.3", []byte("a program")),
		{Kind: note.Word, Number: 1, Package: node},
	}
}

func TestWhoMayOrder(t *testing.T) {
	n := notetest.New(t)
	appointed, board := uint32(identity.Appointed), identity.BoardGeneration(identity.PublicKey{}, 1)
	for name, c := range map[string]struct {
		admin notetest.Admin
		may   int // of the kinds, from the first
	}{
		"all roles":       {n.Admin(identity.RoleAdmin, 1), 5},
		"all but one":     {n.Admin(identity.RoleAdmin&^identity.RoleRevoke, appointed), 3},
		"policy":          {n.Admin(identity.RoleConfig, appointed), 3},
		"reading":         {n.Admin(0, appointed), 1},
		"inviting":        {n.Admin(identity.RoleIssue, appointed), 1},
		"renewing":        {n.Admin(identity.RoleIssue, 1), 0},
		"a board":         {n.Admin(identity.RoleAdmin, board), 0},
		"another network": {notetest.New(t).Admin(identity.RoleAdmin, 1), 0},
	} {
		for i, o := range orders(n) {
			if _, err := note.ReadOrder(n.Root, c.admin.Sign(o)); (err == nil) != (i < c.may) {
				t.Errorf("%s, kind %d: %v", name, o.Kind, err)
			}
		}
	}
}

func report(tb testing.TB, n notetest.Network) []byte {
	raw, err := note.Report{Number: 7, Version: "1.2.3", Name: "vehicle 3", Findings: []note.Finding{{ID: "disk-full"}}}.Sign(n.Root.ID(), identity.PrivateKeyFromSeed([32]byte{1}))
	if err != nil {
		tb.Fatal(err)
	}
	return raw
}

func read(n notetest.Network, raw []byte) (err error) {
	if note.IsReport(raw) {
		_, err = note.ReadReport(n.Root.ID(), raw)
	} else {
		_, err = note.ReadOrder(n.Root, raw)
	}
	return err
}

func TestChangedBytesAreRefused(t *testing.T) {
	n := notetest.New(t)
	for _, raw := range [][]byte{n.Admin(identity.RoleAdmin, 1).Sign(orders(n)[3]), report(t, n)} {
		if err := read(n, raw); err != nil {
			t.Fatal(err)
		}
		if read(notetest.New(t), raw) == nil {
			t.Error("it holds in another network")
		}
		for i := range raw {
			changed := slices.Clone(raw)
			if changed[i] ^= 1; read(n, changed) == nil {
				t.Errorf("byte %d may change", i)
			}
		}
	}
}

func TestLimits(t *testing.T) {
	n := notetest.New(t)
	admin := n.Admin(identity.RoleAdmin, 1)
	for name, c := range map[string]struct {
		kind   int
		change func(*note.Order)
	}{
		"no number":      {0, func(o *note.Order) { o.Number = 0 }},
		"a short id":     {0, func(o *note.Order) { o.Node = []byte{1} }},
		"a long name":    {1, func(o *note.Order) { o.Name = strings.Repeat("x", 65) }},
		"an escape":      {1, func(o *note.Order) { o.Name = "a\x1b[2J" }},
		"for all":        {2, func(o *note.Order) { o.Node = nil }},
		"a long trial":   {2, func(o *note.Order) { o.WatchS = 86401 }},
		"no version":     {3, func(o *note.Order) { o.Version = "dev" }},
		"a huge program": {3, func(o *note.Order) { o.Programs[0].Size = note.MaxProgram + 1 }},
	} {
		o := orders(n)[c.kind]
		c.change(&o)
		if _, err := note.ReadOrder(n.Root, admin.Sign(o)); !errors.Is(err, note.ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestNotesAreSealed(t *testing.T) {
	ours, _ := identity.NewNetworkSecret(1)
	other, _ := identity.NewNetworkSecret(1)
	raw := report(t, notetest.New(t))
	sealed := note.Seal(ours, raw)
	if bytes.Contains(sealed, []byte("vehicle")) || bytes.Contains(sealed, []byte("disk-full")) || note.Tag(ours) == note.Tag(other) {
		t.Error("something shows")
	}
	if _, err := note.Open([]identity.NetworkSecret{other}, sealed); err == nil {
		t.Error("another secret opens it")
	}
	if opened, err := note.Open([]identity.NetworkSecret{other, ours}, sealed); err != nil || !bytes.Equal(opened, raw) {
		t.Error(err)
	}
}

func TestVersions(t *testing.T) {
	rising := []string{"dev", "0.9.0", "0.10.0-2", "0.10.0-10", "0.10.0-dev.a", "0.10.0-rc", "0.10.0-rc.2", "0.10.0-rc.11", "0.10.0", "0.10.1", "1.0.0"}
	for i, a := range rising {
		for j, b := range rising {
			if note.Newer(a, b) != (i > j) {
				t.Errorf("%s after %s: %v", a, b, i <= j)
			}
		}
	}
}

// FuzzNotes also signs its input, or nothing would get past the signature.
func FuzzNotes(f *testing.F) {
	n := notetest.New(f)
	admin := n.Admin(identity.RoleAdmin, 1)
	secret, _ := identity.NewNetworkSecret(1)
	for _, o := range orders(n) {
		body, _ := identity.Marshal(o)
		f.Add(body)
		f.Add(admin.Sign(o))
	}
	f.Add(report(f, n))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = note.Open([]identity.NetworkSecret{secret}, data)
		_ = read(n, data)
		id, key := n.Root.ID(), admin.Key.Public()
		for domain, signer := range map[identity.Domain][]byte{identity.DomainFleetOrder: admin.Cert.Raw(), identity.DomainFleetReport: key[:]} {
			sig := admin.Key.Sign(domain, append(id[:], data...))
			raw, _ := identity.Marshal([][]byte{data, signer, sig[:]})
			_ = read(n, raw)
		}
		if note.Newer(string(data), string(data)) {
			t.Error("newer than itself")
		}
	})
}
