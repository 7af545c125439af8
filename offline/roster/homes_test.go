package roster

import (
	"bytes"
	"testing"

	"outrider/mesh/identity"
)

// hostedBy adds a statement of a node to a prekey object.
func (n *network) hostedBy(o Object, signer identity.PrivateKey, node identity.NodeID) Object {
	n.t.Helper()
	p, err := identity.ParsePrekey(o.Body)
	p = ok(n.t, p, err)
	claim, err := identity.SignNodeClaim(n.root.ID(), signer, p, node)
	return Prekey(p, append(o.Chain, ok(n.t, claim, err))...)
}

func TestADeviceStatesItsNode(t *testing.T) {
	n := newNetwork(t, "eagle")
	r := n.roster()
	alice := n.person("alice")
	nodeChain := n.node(seeded("truck"), nil)
	node := nodeChain.Leaf().NodeID()
	want := func(when string, want identity.NodeID) {
		t.Helper()
		if d, _ := r.Device(alice.device.Public().DeviceID()); d.Node != want {
			t.Errorf("%s: node %v, want %v", when, d.Node, want)
		}
	}
	stated := n.hostedBy(n.with(n.prekey(alice.device, 1), alice.device, 12), alice.device, node)
	n.accept(r, Certificate(alice.chain), Certificate(alice.devChain), stated)
	want("before the node's certificate", identity.NodeID{})
	n.accept(r, Certificate(nodeChain))
	want("stated", node)
	if !r.Understands(alice.id, 12) {
		t.Error("the list of kinds is lost beside the statement")
	}
	exported, err := r.Export(ok2(t)(r.Seal(stated)))
	if err != nil || exported.Plain == nil || bytes.Contains(exported.Plain, node[:8]) {
		t.Errorf("export: %v; want a prekey without the node's id", err)
	}

	n.accept(r, n.hostedBy(n.prekey(alice.device, 2), seeded("mallory"), node))
	want("signed by somebody else", identity.NodeID{})
	moved := n.prekey(alice.device, 3)
	moved.Chain = stated.Chain
	n.accept(r, moved)
	want("moved from another prekey", identity.NodeID{})
}
