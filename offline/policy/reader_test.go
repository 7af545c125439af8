package policy

import (
	"errors"
	"testing"

	"outrider/mesh/identity"
)

func TestLimitedAdminHasNoSayAboutTheArchive(t *testing.T) {
	pinned, other := identity.PublicKey{1}, identity.PublicKey{2}
	naming := func(sequence uint64, reader identity.UserID, key identity.PublicKey) Config {
		c := group(sequence, Switches{Files: sequence == 1}, user(1))
		c.Compliance, c.ReaderKey = reader, key
		return c
	}
	full := version(t, FromMesh, adminA, naming(1, user(9), pinned))
	for name, c := range map[string]Config{
		"another user": naming(2, user(8), other), "another key": naming(2, user(9), other), "no key": naming(2, user(9), identity.PublicKey{}),
		"no archive": naming(2, identity.UserID{}, identity.PublicKey{}), "the same number": naming(1, user(8), other),
		"a withdrawal": {Group: "convoy", Sequence: 2, Switches: Allowed, Withdrawn: true},
	} {
		v := version(t, FromMesh, adminB, c)
		v.Limited = true
		st := Judge([]Version{full, v})
		if len(st.Groups) != 1 || st.Groups[0].Compliance != user(9) || st.PinsOtherKey(user(9), pinned) || !st.PinsOtherKey(user(9), other) {
			t.Fatalf("%s: %+v", name, st.Groups)
		}
		if g := st.Groups[0]; !c.Withdrawn && g.Switches != c.Switches || name == "another user" && !g.ReaderIgnored {
			t.Errorf("%s: %+v", name, g)
		}
		if readers := Judge([]Version{v}).ComplianceReaders(); len(readers) > 0 {
			t.Errorf("%s, alone: readers %v", name, readers)
		}
		if v.Limited = false; !Judge([]Version{full, v}).PinsOtherKey(user(9), pinned) == (name == "another key") {
			t.Errorf("%s, by an admin with all roles", name)
		}
	}
}

func TestMalformedReaderKey(t *testing.T) {
	key := adminB.Public()
	for name, body := range map[string]map[uint64]any{
		"no user": {9: key[:]}, "short": {3: user1(), 9: key[:31]}, "long": {3: user1(), 9: append(key[:], 0)}, "zero": {3: user1(), 9: make([]byte, 32)},
	} {
		s, err := identity.SignedConfig{Scope: "convoy", Sequence: 1, Handout: identity.Pushed, NotBefore: epoch, Body: must(identity.Marshal(body))}.Sign(network, adminA)
		if _, refused := Read(s); err != nil || !errors.Is(refused, ErrMalformed) {
			t.Errorf("%s: %v, %v", name, err, refused)
		}
	}
}

func TestOpsecRefusesWithoutTheArchiveUnlessAllowed(t *testing.T) {
	for _, c := range []struct {
		preset identity.Preset
		value  string
		want   bool
	}{
		{identity.PresetStandard, "auto", false},
		{identity.PresetLean, "auto", false},
		{identity.PresetOpsec, "auto", true},
		{identity.PresetOpsec, "send", false},
		{identity.PresetStandard, "refuse", true},
	} {
		s := State{Groups: []Group{{Version: set(t, Default, "archive-absent", c.value)}}}
		if got := s.RefusesWithoutArchive(c.preset); got != c.want {
			t.Errorf("%v with %s: refuses = %v, want %v", c.preset, c.value, got, c.want)
		}
	}
}
