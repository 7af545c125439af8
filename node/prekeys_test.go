package node

import (
	"context"
	"errors"
	"testing"

	"outrider/field-tests/wait"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/directory"
)

func TestARestartPublishesNothingAgain(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	h, alice, _ := founded(t)
	start := func() (*running, *member) {
		var n *Node
		var m *member
		r := upWith(t, h, onLoopback(t), func(made *Node) { n = made })
		r.login(alice, alicePassword)
		wait.NoError(t, "the prekeys", func() error {
			n.asked.RLock()
			defer n.asked.RUnlock()
			if m = n.member; m == nil || len(m.people.Devices(alice)) != 1 || len(m.people.Devices(alice)[0].Prekeys) != 2 {
				return errors.New("not published")
			}
			return nil
		})
		return r, m
	}
	r, _ := start()
	check(r.down())
	_, m := start()

	sealed, err := h.Accounts.Keystore(alice)
	check(err)
	keys, err := chat.OpenKeys(t.Context(), alice, []byte(alicePassword), sealed)
	check(err)
	device, submitted := m.people.Devices(alice)[0], 0
	p := directory.People{Roster: m.roster, Submit: func(context.Context, []byte, bool) error { submitted++; return nil }}
	for i, kinds := range []identity.Kinds{content.Understood, identity.FirstKinds} { // unchanged, then changed
		for _, k := range device.Prekeys {
			list, err := identity.SignKinds(m.root.ID(), keys.Device, k, kinds)
			check(err)
			node, err := identity.SignNodeClaim(m.root.ID(), keys.Device, k, h.ID())
			check(err)
			check(p.PublishPrekeys(t.Context(), device.ID, []prekey.Publication{{Prekey: k, Kinds: list, Node: &node}}))
		}
		if submitted != 2*i {
			t.Errorf("round %d: %d prekeys were submitted", i, submitted)
		}
	}

	stored, err := m.control.Stored()
	check(err)
	for _, object := range stored { // as the copy beside the store may have them
		again, err := m.roster.Reseal(object)
		if check(err); m.roster.Keeps(object) && !m.roster.Has(again) {
			t.Error("another sealing of a stored object counts as news")
		}
	}

	list, err := identity.SignKinds(m.root.ID(), keys.Device, device.Prekeys[0], content.Understood)
	check(err)
	node, err := identity.SignNodeClaim(m.root.ID(), keys.Device, device.Prekeys[0], h.ID())
	check(err)
	for revocations, want := range []int{0, 0, 0, 1} {
		secret, err := identity.NewNetworkSecret(m.roster.Secrets()[0].Generation + 1)
		check(err)
		m.roster.AddSecret(secret)
		submitted = 0
		check(p.PublishPrekeys(t.Context(), device.ID, []prekey.Publication{{Prekey: device.Prekeys[0], Kinds: list, Node: &node}}))
		if submitted != want {
			t.Errorf("after %d new network secrets, %d prekeys were submitted, want %d", revocations+1, submitted, want)
		}
	}
}
