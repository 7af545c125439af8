package stranger

import (
	"bytes"
	"cmp"
	"crypto/subtle"
	"encoding/binary"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// This file implements two parts of LARGE.md, the specification of encryption in large rooms:
// key changes by pairs, and joint messages, which combine the receipts of several members. An
// epoch is the period of one shared secret, W. Section numbers refer to LARGE.md.

// pair recovers a new epoch's secret W from the entry in pairs that is encrypted with a key of
// this device's direct chat with sender (section 4). Call useUp once W is verified, to consume
// that key.
func (d *largeDevice) pair(pairs, id, sender []byte) (w []byte, useUp func(), err error) {
	for _, e := range d.epochs {
		slot := slices.IndexFunc(e.slots, func(device []byte) bool { return bytes.Equal(device, sender) })
		if slot < 0 || d.held[string(e.op[:8])].control != nil {
			continue
		}
		mask := mac(e.header, "pair-place", id)
		for p := range slices.Chunk(pairs, 40) {
			if !bytes.Equal(p[:4], mask[:4]) {
				continue
			}
			mk, advance, err := e.chains[uint32(slot)<<1].seek(binary.BigEndian.Uint32(p[4:]) ^ binary.BigEndian.Uint32(mask[4:]))
			if err != nil {
				return nil, nil, err
			}
			w = derive(mk, nil, "pair-secret", id)
			subtle.XORBytes(w, w, p[8:])
			return w, advance, nil
		}
	}
	return nil, nil, largeNoEpoch
}

// A jointStatement is one signer's part of a joint message. err says why it is not authentic,
// or is nil.
type jointStatement struct {
	slot int
	says []byte
	err  error
}

// joint decrypts a joint message and verifies each signer's statement (section 7).
func (d *largeDevice) joint(tag, head, payload []byte) (voices []jointStatement, err error) {
	in := d.epochs[string(tag)]
	if in == nil {
		return nil, largeNoEpoch
	}
	e, prefix := d.held[string(in.op[:8])], mac6(in.header, payload[len(payload)-16:])
	subtle.XORBytes(prefix, prefix, payload)
	padded, err := unseal(derive(e.control, nil, "joint-seal"), payload[6:], join(label("message-seal"), e.op, prefix, head))
	if err != nil || !bytes.Equal(prefix, []byte{0xff, 0xff, 0, 0, 0, 0}) {
		return nil, largeForged
	}
	var f struct {
		Type    uint64 `cbor:"1,keyasint"`
		Body    []byte `cbor:"2,keyasint"`
		Signers []byte `cbor:"3,keyasint"`
	}
	if largeUnpad(padded, &f) != nil || len(f.Signers) == 0 || len(f.Signers)%66 != 0 || len(f.Signers) > 32*66 {
		return nil, largeMalformed
	}
	for s := range slices.Chunk(f.Signers, 66) {
		v := jointStatement{slot: int(binary.BigEndian.Uint16(s))}
		if v.slot >= len(e.members) || slices.ContainsFunc(voices, func(o jointStatement) bool { return o.slot == v.slot }) {
			return nil, largeMalformed
		}
		if v.says, err = jointSays(f.Body, len(voices)); err != nil {
			return nil, err
		}
		device := e.members[v.slot][16:32]
		if key, known := d.keys[string(device)]; !known {
			v.err = largeNoSender
		} else if !verify(key, "joint", s[2:], e.op, device, binary.BigEndian.AppendUint64(nil, f.Type), v.says) {
			v.err = largeForged
		}
		voices = append(voices, v)
	}
	return voices, nil
}

// jointSays reconstructs, from the body of a joint message, the list of receipts (tally) that
// signer number signer has signed.
func jointSays(body []byte, signer int) ([]byte, error) {
	var b struct {
		Parts []struct {
			_                  struct{} `cbor:",toarray"`
			Opened, Read, File uint32
			Epoch, Ranges      []byte
		} `cbor:"1,keyasint"`
		Removals []struct {
			_       struct{} `cbor:",toarray"`
			Who     uint32
			Removal []byte
		} `cbor:"2,keyasint"`
	}
	if cbor.Unmarshal(body, &b) != nil {
		return nil, largeMalformed
	}
	var lists []any
	for _, p := range b.Parts {
		for kind, who := range map[int]uint32{4: p.Opened, 6: p.Read, 9: p.File} {
			if who>>signer&1 == 1 {
				lists = append(lists, []any{kind, p.Epoch, p.Ranges})
			}
		}
	}
	ranges, _, err := largeTally(encode(map[int]any{1: lists}))
	if err != nil {
		return nil, err
	}
	says := map[int]any{}
	if len(ranges) > 0 {
		if says[1], err = jointLists(ranges); err != nil {
			return nil, err
		}
	}
	for _, r := range b.Removals {
		if r.Who>>signer&1 == 1 {
			says[2] = r.Removal
		}
	}
	return encode(says), nil
}

// jointLists sorts, merges and encodes ranges of messages as section 6 specifies.
func jointLists(ranges []largeRange) (lists [][]any, err error) {
	chain := func(a, b largeRange) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.epoch, b.epoch), cmp.Compare(a.slot, b.slot))
	}
	slices.SortFunc(ranges, func(a, b largeRange) int { return cmp.Or(chain(a, b), cmp.Compare(a.first, b.first)) })
	var before largeRange
	for len(ranges) > 0 {
		r := ranges[0]
		for ranges = ranges[1:]; len(ranges) > 0 && chain(r, ranges[0]) == 0 && ranges[0].first <= r.last+1; ranges = ranges[1:] {
			if ranges[0].first <= r.last {
				return nil, largeMalformed
			}
			r.last = ranges[0].last
		}
		var end uint64
		if chain(r, before) == 0 {
			end = before.last + 1
		} else if r.kind != before.kind || r.epoch != before.epoch {
			lists = append(lists, []any{r.kind, []byte(r.epoch), []byte{}})
			before.slot = 0
		}
		list := lists[len(lists)-1]
		for _, n := range []uint64{r.slot - before.slot, r.first - end, r.last - r.first} {
			list[2] = binary.AppendUvarint(list[2].([]byte), n)
		}
		before = r
	}
	return lists, nil
}
