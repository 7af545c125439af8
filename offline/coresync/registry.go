package coresync

import (
	"slices"
	"sync"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// Limits of what one node's credentials can add to the registry.
const (
	maxBindings   = 8
	maxProofBytes = 8 << 20
)

// An accessRecord says that a mesh node uses certain credentials. It may also bring a proof for
// that node's network.
type accessRecord struct {
	Node    string `cbor:"1,keyasint"` // the credentials' public nkey
	Binding []byte `cbor:"2,keyasint"`
	Proof   []byte `cbor:"3,keyasint,omitempty"`
}

// A registry decides which credentials belong to revoked nodes. It only grows, so a thief cannot
// shed a binding. It does no I/O, and is safe for concurrent use.
type registry struct {
	mu         sync.Mutex
	bindings   map[string][]binding // by nkey
	proofBytes map[string]int       // by nkey
	networks   map[networkKey]*registeredNetwork
	records    []accessRecord // those that added something, in order
}

type registeredNetwork struct {
	revocations *roster.Revocations
	proofs      map[proofID]bool
}

func newRegistry() *registry {
	return &registry{bindings: map[string][]binding{}, proofBytes: map[string]int{}, networks: map[networkKey]*registeredNetwork{}}
}

// add applies a record. It returns false if the record is malformed, forged or beyond a limit.
func (r *registry) add(rec accessRecord) bool {
	if !validNode(rec.Node) || len(rec.Binding) != bindingBytes {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	network := r.bind(rec.Node, binding(rec.Binding))
	if network == nil {
		return false
	}
	id := proofIDOf(rec.Proof)
	if len(rec.Proof) == 0 || network.proofs[id] {
		return true
	}
	if r.proofBytes[rec.Node]+len(rec.Proof) > maxProofBytes {
		return false
	}
	if err := network.revocations.Add(rec.Proof); err != nil {
		return false
	}
	network.proofs[id] = true
	r.proofBytes[rec.Node] += len(rec.Proof)
	r.records = append(r.records, rec)
	return true
}

// bind returns the network of b, or nil if the credentials have too many other bindings.
func (r *registry) bind(node string, b binding) *registeredNetwork {
	if !slices.Contains(r.bindings[node], b) {
		if len(r.bindings[node]) >= maxBindings {
			return nil
		}
		r.bindings[node] = append(r.bindings[node], b)
		r.records = append(r.records, accessRecord{Node: node, Binding: b[:]})
	}
	key := b.network()
	if r.networks[key] == nil {
		r.networks[key] = &registeredNetwork{roster.NewRevocations(identity.NetworkID(key[:32]), identity.PublicKey(key[32:])), map[proofID]bool{}}
	}
	return r.networks[key]
}

// lacking returns a bitmap of the unknown proofs among ids, for a binding that add has accepted.
func (r *registry) lacking(b binding, ids []byte) (bitmap []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range len(ids) / proofIDBytes {
		if !r.networks[b.network()].proofs[proofID(ids[i*proofIDBytes:])] {
			bitmap = setChunk(bitmap, i)
		}
	}
	return bitmap
}

// registered reports whether a node of protocol version 4 has used the credentials.
func (r *registry) registered(node string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.bindings[node]) > 0
}

// revoked reports whether any mesh node that has used the credentials is revoked.
func (r *registry) revoked(node string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.bindings[node], func(b binding) bool { return r.networks[b.network()].revocations.Revoked(b.node()) })
}

// recordsFrom returns all records but the first n.
func (r *registry) recordsFrom(n int) []accessRecord {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.records[n:])
}
