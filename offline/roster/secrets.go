package roster

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	"outrider/mesh/identity"
)

// generations holds the known network secrets, the keys under which control objects are
// encrypted. Each replacement of the secret is a generation with a higher number. Admins in
// separate parts of the network may each make a secret with the same number. All are kept,
// because otherwise the objects encrypted under them would be lost.
type generations struct {
	network identity.NetworkID

	lock sync.RWMutex
	held []Generation // sorted by Generation.Compare; replaced, never modified
}

// Compare orders generations so that the one to encrypt under comes first: by highest number,
// then those with a voucher (the signature of the admin who made the secret), then by smallest
// hash.
func (g Generation) Compare(other Generation) int {
	a, b := g.Secret.Hash(), other.Secret.Hash()
	return cmp.Or(
		cmp.Compare(other.Secret.Generation, g.Secret.Generation),
		cmp.Compare(min(len(other.Voucher), 1), min(len(g.Voucher), 1)),
		bytes.Compare(a[:], b[:]),
	)
}

// AddSecret adds a generation of the network secret without a voucher. Objects are encrypted
// under the highest known generation, and decrypted under any.
func (g *generations) AddSecret(s identity.NetworkSecret) { g.add(Generation{Secret: s}) }

// add inserts a generation, or adds the voucher to a known one.
func (g *generations) add(n Generation) {
	g.lock.Lock()
	defer g.lock.Unlock()
	held := slices.Clone(g.held)
	switch at := slices.IndexFunc(held, func(h Generation) bool { return h.Secret == n.Secret }); {
	case at < 0:
		held = append(held, n)
	case n.vouched():
		held[at] = n
	}
	slices.SortFunc(held, Generation.Compare)
	g.held = held[:min(len(held), maxSecrets)]
}

func (g *generations) all() []Generation {
	g.lock.RLock()
	defer g.lock.RUnlock()
	return g.held
}

// newestSecret returns the generation to encrypt under, or zero if none is known.
func (g *generations) newestSecret() (n Generation) {
	if all := g.all(); len(all) > 0 {
		return all[0]
	}
	return n
}

// Secrets returns the generations known, the newest first.
func (g *generations) Secrets() (out []identity.NetworkSecret) {
	for _, h := range g.all() {
		out = append(out, h.Secret)
	}
	return out
}

// Seal encodes o and encrypts it under the newest generation.
func (g *generations) Seal(o Object) (payload []byte, err error) {
	all := g.all()
	if len(all) == 0 {
		return nil, fmt.Errorf("roster: seal: no network secret is known")
	}
	return Seal(g.network, all[0].Secret, o)
}

// Seal encodes o and encrypts it under the network secret s.
func Seal(network identity.NetworkID, s identity.NetworkSecret, o Object) (payload []byte, err error) {
	plain, err := o.encode()
	if err != nil {
		return nil, fmt.Errorf("roster: seal: %w", err)
	}
	if n := 4 + identity.SealOverhead + len(plain); n > MaxPayload {
		return nil, fmt.Errorf("roster: seal: %d bytes exceed %d", n, MaxPayload)
	}
	head := binary.BigEndian.AppendUint32(nil, s.Generation)
	return append(head, identity.Seal(s.ControlKey(), plain, aad(network, head))...), nil
}

// open decrypts a payload. Its error wraps ErrForged or ErrLater.
func (g *generations) open(payload []byte) (plain []byte, generation uint32, err error) {
	if len(payload) < 4+identity.SealOverhead || len(payload) > MaxPayload {
		return nil, 0, fmt.Errorf("%d bytes: %w", len(payload), ErrForged)
	}
	generation = binary.BigEndian.Uint32(payload)
	for _, h := range g.all() {
		if h.Secret.Generation != generation {
			continue
		}
		if plain, err = identity.Open(h.Secret.ControlKey(), payload[4:], aad(g.network, payload[:4])); err == nil {
			return plain, generation, nil
		}
	}
	if err != nil && generation == 1 { // only generation 1 is unique: a partitioned admin may have made another secret with any later number
		return nil, generation, fmt.Errorf("%v: %w", err, ErrForged)
	}
	return nil, generation, fmt.Errorf("its network secret of generation %d is not known: %w", generation, ErrLater)
}

func aad(network identity.NetworkID, generation []byte) []byte {
	return append(append(identity.LabelControlObject.Prefix(), network[:]...), generation...)
}

// Behind returns how many generations of the network secret are newer than the one that
// encrypts payload. Once that count reaches maxSecrets, no node can decrypt the payload any
// more.
func (g *generations) Behind(payload []byte) int {
	if len(payload) < 4 {
		return 0
	}
	number := binary.BigEndian.Uint32(payload)
	byNumber := int(int64(g.newestSecret().Secret.Generation) - int64(number))
	if at := slices.IndexFunc(g.all(), func(h Generation) bool { return h.Secret.Generation == number }); at > 0 {
		return max(byNumber, at)
	}
	return byNumber
}

// Reseal encrypts a payload's content again, under the newest network secret.
func (g *generations) Reseal(payload []byte) ([]byte, error) {
	plain, _, err := g.open(payload)
	if err != nil {
		return nil, fmt.Errorf("roster: reseal: %w", err)
	}
	s := g.newestSecret().Secret
	head := binary.BigEndian.AppendUint32(nil, s.Generation)
	return append(head, identity.Seal(s.ControlKey(), plain, aad(g.network, head))...), nil
}

// HeldSecrets returns the first message of a handover, the exchange of secrets between
// neighbours. The message lists this node's generations.
func (g *generations) HeldSecrets() []byte {
	list := []heldWire{}
	for _, n := range inWireOrder(g.all()) {
		h := heldWire{Generation: n.Secret.Generation, Hash: []byte{}}
		if n.vouched() {
			sum := n.Secret.Hash()
			h.Hash = sum[:]
		}
		list = append(list, h)
	}
	return mustMarshal(list)
}

// inWireOrder reverses the order of secrets that share a number. Of each number, release 1
// keeps only the last secret that it reads, so the preferred secret must come last.
func inWireOrder(held []Generation) []Generation {
	out := slices.Clone(held)
	slices.Reverse(out)
	slices.SortStableFunc(out, func(a, b Generation) int { return cmp.Compare(b.Secret.Generation, a.Secret.Generation) })
	return out
}

// checkNew returns ErrSuperseded if n is already known with a voucher, or is too old to keep.
func (g *generations) checkNew(n Generation) error {
	all := g.all()
	known := slices.ContainsFunc(all, func(h Generation) bool { return h.Secret == n.Secret && h.vouched() })
	if known || len(all) >= maxSecrets && n.Compare(all[len(all)-1]) > 0 {
		return ErrSuperseded
	}
	return nil
}

// vouched returns the generations that have a voucher, newest first.
func (g *generations) vouched() []Generation {
	return slices.DeleteFunc(slices.Clone(g.all()), func(h Generation) bool { return !h.vouched() })
}
