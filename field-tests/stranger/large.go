package stranger

import (
	"bytes"
	"crypto/hpke"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// This file decrypts messages in large rooms, as LARGE.md specifies. Section numbers refer to
// that document. An epoch is the period of one shared secret, W. An opening is the signed
// description of an epoch and its members, encrypted with W. A step is a message that moves the
// room to a new epoch.

// A largeClass is an error that names a failure class of ENVELOPE.md section 10, or LARGE.md's
// class "opening".
type largeClass string

func (c largeClass) Error() string { return "stranger: " + string(c) }

const (
	largeMalformed   largeClass = "malformed"
	largeForged      largeClass = "forged"
	largeUnsupported largeClass = "unsupported"
	largeNotForUs    largeClass = "not-for-us"
	largeNoEpoch     largeClass = "unknown-epoch"
	largeNoSender    largeClass = "unknown-sender"
	largeWrongSecret largeClass = "wrong-secret"
	largeNoOpening   largeClass = "opening"
)

// A largeDevice is a device that can also read large rooms.
type largeDevice struct {
	*device
	held    map[string]*largeEpoch // by epoch id
	watched map[string][]byte      // W of each epoch whose opening is still missing, by the opening's tag
}

// A largeEpoch holds an epoch's members, and the keys that only large rooms have.
type largeEpoch struct {
	op      []byte   // hash of the operation that started it
	members [][]byte // 33 bytes each: user ID, device ID, flags
	slot    int      // this device's index in members
	share   []byte   // this device's keys in the key tree
	control []byte   // key for joint messages; nil unless the epoch is large
}

type largeOp struct {
	Suite        uint64 `cbor:"1,keyasint"`
	Kind         uint64 `cbor:"2,keyasint"`
	Conversation []byte `cbor:"3,keyasint"`
	Issuer       []byte `cbor:"4,keyasint"`
	RosterHash   []byte `cbor:"8,keyasint"`
	Body         []byte `cbor:"10,keyasint"`
	Commit       []byte `cbor:"11,keyasint"`

	hash []byte
}

func largeHash(l string, parts ...[]byte) []byte { h := hash(l, parts...); return h[:] }

// largePath returns the nodes of the key tree from a slot's leaf upwards, without the root, for
// n members (section 2).
func largePath(slot, n int) (path []int) {
	for b := 1<<bits.Len(uint(n-1)) + slot; b > 1; b /= 2 {
		path = append(path, b)
	}
	return path
}

// largeMembers splits an encoded member list into its entries. An empty roster has none.
func largeMembers(roster []byte) ([][]byte, error) {
	if len(roster) == 0 {
		return nil, nil
	}
	if len(roster) < 2 || len(roster) != 2+33*int(binary.BigEndian.Uint16(roster)) {
		return nil, largeMalformed
	}
	return slices.Collect(slices.Chunk(roster[2:], 33)), nil
}

// largeUnpad decodes a 2-byte length, a CBOR map and zero padding.
func largeUnpad(padded []byte, into any) error {
	if len(padded) < 2 {
		return largeMalformed
	}
	end := 2 + int(binary.BigEndian.Uint16(padded))
	if end > len(padded) || len(bytes.Trim(padded[end:], "\x00")) > 0 || cbor.Unmarshal(padded[2:end], into) != nil {
		return largeMalformed
	}
	return nil
}

// operation parses the operation that starts an epoch, and verifies the issuer's signature over
// it and root, the Merkle root of its wraps.
func (d *largeDevice) operation(raw, root, signature []byte) (*largeOp, error) {
	op := &largeOp{hash: largeHash("epoch-id", d.network, raw)}
	if cbor.Unmarshal(raw, op) != nil {
		return nil, largeMalformed
	}
	key, known := d.keys[string(op.Issuer)]
	switch {
	case op.Suite != 1 || op.Kind != 9 && op.Kind != 11:
		return nil, largeUnsupported
	case op.Kind == 11 && (len(op.Commit) != 32 || len(op.Body) < 17):
		return nil, largeMalformed
	case !known:
		return nil, largeNoSender
	case !verify(key, "epoch", signature, op.hash, root):
		return nil, largeForged
	case op.Kind == 11 && !bytes.Equal(op.Conversation, largeHash("conversation", d.network, op.Body)[:16]):
		return nil, largeForged
	}
	return op, nil
}

// addEpoch checks the members against the operation's roster hash, and derives and stores the
// epoch's keys.
func (d *largeDevice) addEpoch(op *largeOp, w []byte, members [][]byte) (*largeEpoch, error) {
	roster := join(u16(len(members)), join(members...))
	slot := slices.IndexFunc(members, func(m []byte) bool { return bytes.Equal(m[:32], join(d.user, d.id)) })
	maySend := func(m []byte) bool { return bytes.Equal(m[16:32], op.Issuer) && m[32]&1 == 0 }
	switch {
	case !bytes.Equal(largeHash("roster-hash", roster), op.RosterHash), !slices.ContainsFunc(members, maySend):
		return nil, largeForged
	case slot < 0:
		return nil, largeNotForUs
	}
	if e := d.held[string(op.hash[:8])]; e != nil {
		return e, nil
	}
	if err := d.begin(w, op.hash, op.RosterHash, roster, nil); err != nil {
		return nil, err
	}
	e := &largeEpoch{op: op.hash, members: members, slot: slot}
	if op.Kind == 11 {
		s := derive(w, nil, "epoch-child", op.hash, op.RosterHash)
		e.control = derive(s, nil, "epoch-control")
		tag := mac(derive(s, nil, "epoch-tag"), "epoch-tag-day", u32(0))[:8]
		root := derive(s, nil, "epoch-expand")
		for at, c := range d.epochs[string(tag)].chains {
			seed := root
			for _, b := range slices.Backward(largePath(int(at>>1), len(members))) {
				seed = derive(seed, nil, "epoch-branch", []byte{byte(b % 2)})
			}
			c.key = derive(seed, nil, "epoch-chain", []byte{byte(at & 1)})
		}
	}
	d.held[string(op.hash[:8])] = e
	return e, nil
}

func largeOpeningTag(w []byte) string { return string(mac(w, "opening-tag")[:8]) }

// watch remembers W until its opening arrives, and returns largeNoOpening.
func (d *largeDevice) watch(w []byte) error {
	d.watched[largeOpeningTag(w)] = w
	return largeNoOpening
}

type largeOpening struct {
	Op        []byte `cbor:"1,keyasint"`
	Signature []byte `cbor:"2,keyasint"`
	Gone      []byte `cbor:"3,keyasint"`
	Others    []byte `cbor:"4,keyasint"`
}

// applyOpening starts the epoch that an opening describes (section 3). For a step, before lists
// the members of the previous epoch.
func (d *largeDevice) applyOpening(o largeOpening, w []byte, before [][]byte) (*largeEpoch, error) {
	op, err := d.operation(o.Op, make([]byte, 32), o.Signature)
	if err != nil {
		return nil, err
	}
	members, err := largeMembers(o.Others)
	if err != nil || op.Kind != 11 {
		return nil, largeMalformed
	}
	if !bytes.Equal(op.Commit, largeHash("epoch-commit", w)) {
		return nil, largeWrongSecret
	}
	gone := o.Gone
	for slot, m := range before {
		if rest, goes := bytes.CutPrefix(gone, u16(slot)); goes {
			gone = rest
		} else {
			members = append(members, m)
		}
	}
	if len(gone) > 0 {
		return nil, largeMalformed
	}
	slices.SortFunc(members, func(a, b []byte) int { return bytes.Compare(a[16:32], b[16:32]) })
	return d.addEpoch(op, w, members)
}

// openEpoch decrypts a bundle of kind 2. That is either an opening, which has no purge key, or
// a wrap, which delivers W to one device.
func (d *largeDevice) openEpoch(tag, head, payload []byte) (e *largeEpoch, purge []byte, err error) {
	if w := d.watched[string(tag)]; w != nil {
		padded, err := unseal(derive(w, nil, "opening"), payload, join(label("opening"), head))
		if err != nil {
			return nil, nil, largeForged
		}
		var o largeOpening
		if err := largeUnpad(padded, &o); err != nil {
			return nil, nil, err
		}
		e, err = d.applyOpening(o, w, nil)
		return e, nil, err
	}
	for number := range d.prekeys {
		if bytes.Equal(mac(d.tagKey, "inbox-tag", d.id, u32(number))[:8], tag) {
			return d.wrap(number, head, payload)
		}
	}
	return nil, nil, largeNotForUs
}

// wrap decrypts a wrap for the prekey with the given number. The wrap may lack the member list,
// and may include keys of the key tree (section 4).
func (d *largeDevice) wrap(number uint32, head, payload []byte) (e *largeEpoch, purge []byte, err error) {
	key, err := hpke.MLKEM768X25519().NewPrivateKey(d.prekeys[number])
	if err != nil {
		return nil, nil, err
	}
	if len(payload) < 1120 {
		return nil, nil, largeMalformed
	}
	enc := payload[:1120]
	x, err := hpke.NewRecipient(enc, key, hpke.HKDFSHA256(), hpke.ExportOnly(), join(label("wrap"), d.network, d.id, u32(number)))
	if err != nil {
		return nil, nil, largeForged
	}
	export := func(context ...[]byte) []byte {
		k, err := x.Export(string(join(context...)), 32)
		if err != nil {
			panic(err) // 32 bytes are within HPKE's bounds
		}
		return k
	}
	padded, err := unseal(export(label("wrap-frame")), payload[1120:], join(label("wrap-frame"), head))
	if err != nil {
		return nil, nil, largeForged
	}
	var f struct {
		Op        []byte `cbor:"1,keyasint"`
		Roster    []byte `cbor:"2,keyasint"`
		Place     uint64 `cbor:"3,keyasint"`
		Leaves    uint64 `cbor:"4,keyasint"`
		Path      []byte `cbor:"5,keyasint"`
		Signature []byte `cbor:"6,keyasint"`
		Wrapped   []byte `cbor:"7,keyasint"`
		Reply     []byte `cbor:"8,keyasint"`
		Share     []byte `cbor:"11,keyasint"`
	}
	if err := largeUnpad(padded, &f); err != nil {
		return nil, nil, err
	}
	leaf := join([]byte{0}, d.id, u32(number), u16(len(head)), head, enc, f.Wrapped, f.Reply)
	if f.Share != nil {
		leaf = join(leaf, largeHash("tree-share", f.Share))
	}
	root, ok := merkleRoot(largeHash("wrap-tree", leaf), f.Place, f.Leaves, f.Path)
	if !ok {
		return nil, nil, largeForged
	}
	op, err := d.operation(f.Op, root, f.Signature)
	if err != nil {
		return nil, nil, err
	}
	aad := join(label("wrap-aad"), []byte{1}, op.hash, op.Issuer, d.id, op.RosterHash)
	w, err := unseal(export(label("wrap-key"), op.hash, op.Issuer, d.id), f.Wrapped, aad)
	if err != nil || op.Commit != nil && !bytes.Equal(op.Commit, largeHash("epoch-commit", w)) {
		return nil, nil, largeWrongSecret
	}
	members, err := largeMembers(f.Roster)
	if err != nil {
		return nil, nil, err
	}
	switch e = d.held[string(op.hash[:8])]; {
	case members != nil:
		if e, err = d.addEpoch(op, w, members); err != nil {
			return nil, nil, err
		}
	case op.Kind != 11:
		return nil, nil, largeUnsupported
	case e == nil:
		return nil, nil, d.watch(w)
	}
	if e.share == nil {
		e.share = f.Share
	}
	return e, export(label("wrap-purge"))[:16], nil
}

// read decrypts a message. Its key is not used up until accept is called.
func (d *largeDevice) read(tag, head, payload []byte) (c *content, in *largeEpoch, accept func(), err error) {
	e := d.epochs[string(tag)]
	if e == nil {
		return nil, nil, nil, largeNoEpoch
	}
	trial := *e
	trial.chains = map[uint32]*chain{}
	for at, c := range e.chains {
		trial.chains[at] = &chain{key: c.key, next: c.next, gaps: maps.Clone(c.gaps)}
	}
	reader := *d.device
	reader.epochs = map[string]*epoch{string(tag): &trial}
	if c, err = reader.openMessage(tag, head, payload); err != nil {
		return nil, nil, nil, errors.Join(largeForged, err)
	}
	return c, d.held[string(e.op[:8])], func() { e.chains = trial.chains }, nil
}

// start processes the body of a step (message type 20) that was encrypted in the epoch in, and
// returns the next epoch (section 4).
func (d *largeDevice) start(body, sender []byte, in *largeEpoch) (next *largeEpoch, err error) {
	var s struct {
		ID      []byte `cbor:"1,keyasint"`
		W       []byte `cbor:"2,keyasint"`
		Seals   []byte `cbor:"3,keyasint"`
		Opening []byte `cbor:"4,keyasint"`
		Pairs   []byte `cbor:"5,keyasint"`
		Gone    []byte `cbor:"6,keyasint"`
	}
	if cbor.Unmarshal(body, &s) != nil || len(s.ID) != 8 || min(len(s.W), 1)+min(len(s.Seals), 1)+min(len(s.Pairs), 1) != 1 ||
		len(s.Pairs)%40 != 0 || len(s.Gone)%2 != 0 || s.Pairs != nil && s.Opening == nil ||
		s.W != nil && len(s.W) != 32 || len(s.Seals)%62 != 0 {
		return nil, largeMalformed
	}
	if e := d.held[string(s.ID)]; e != nil {
		return e, nil
	}
	w := s.W
	if s.Pairs != nil {
		if slices.ContainsFunc(slices.Collect(slices.Chunk(s.Gone, 2)), func(b []byte) bool { return bytes.Equal(b, u16(in.slot)) }) {
			return nil, largeNotForUs
		}
		var useUp func()
		if w, useUp, err = d.pair(s.Pairs, s.ID, sender); err != nil {
			return nil, err
		}
		defer func() {
			if err == nil {
				useUp()
			}
		}()
	} else if w == nil {
		if w, err = in.secret(s.Seals, s.ID); err != nil {
			return nil, err
		}
	}
	if s.Opening == nil {
		return nil, d.watch(w)
	}
	plain, err := unseal(derive(w, nil, "opening"), s.Opening, label("opening"))
	if err != nil {
		return nil, largeForged
	}
	var o largeOpening
	if cbor.Unmarshal(plain, &o) != nil {
		return nil, largeMalformed
	}
	if !bytes.Equal(largeHash("epoch-id", d.network, o.Op)[:8], s.ID) {
		return nil, largeForged
	}
	return d.applyOpening(o, w, in.members)
}

// secret decrypts W from the one of a subtree step's seals that is for a key on this device's
// path (section 5).
func (e *largeEpoch) secret(seals, id []byte) ([]byte, error) {
	path := largePath(e.slot, len(e.members))
	for seal := range slices.Chunk(seals, 62) {
		var key []byte
		switch i := slices.Index(path, int(binary.BigEndian.Uint16(seal))); {
		case i < 0:
			continue
		case len(e.share) == 32: // a single key for the whole tree; a path here has four keys or more
			key = derive(e.share, nil, "tree-branch", seal[:2])
		case len(e.share) == 32*len(path):
			key = e.share[32*i:][:32]
		default:
			return nil, largeNotForUs
		}
		w, err := unseal(key, seal[2:], join(label("tree-branch"), e.op, id))
		if err != nil {
			return nil, largeForged
		}
		return w, nil
	}
	return nil, largeNotForUs
}

// A largeRange is a receipt of one kind for the messages first to last of one sender's slot.
type largeRange struct {
	kind              uint64
	epoch             string
	slot, first, last uint64
}

// largeTally parses a tally (message type 21), which lists receipts as ranges (section 6).
func largeTally(body []byte) (ranges []largeRange, removal []byte, err error) {
	var t struct {
		Lists []struct {
			_             struct{} `cbor:",toarray"`
			Type          uint64
			Epoch, Ranges []byte
		} `cbor:"1,keyasint"`
		Removal []byte `cbor:"2,keyasint"`
	}
	if err := cbor.Unmarshal(body, &t); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", largeMalformed, err)
	}
	for _, list := range t.Lists {
		if !slices.Contains([]uint64{4, 6, 9}, list.Type) {
			continue
		}
		var slot, end uint64
		for r := (reader{b: list.Ranges}); len(r.b) > 0; {
			further := r.uvarint()
			skip := r.uvarint()
			more := r.uvarint()
			if further > 0 {
				slot, end = slot+further, 0
			}
			first := end + skip
			end = first + more + 1
			if r.err != nil || max(further, skip, more, end-1) >= 1<<32 || slot >= 1024 || len(ranges) == 4096 {
				return nil, nil, largeMalformed
			}
			ranges = append(ranges, largeRange{list.Type, string(list.Epoch), slot, first, end - 1})
		}
	}
	return ranges, t.Removal, nil
}
