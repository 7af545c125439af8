package archivefeed

import (
	"crypto/sha256"
	"errors"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

const (
	maxListed  = 500 // messages in a list, so that it is small enough to flood
	maxExpired = 8   // runs of given-up messages in a list
	idSize     = len(chat.CopyID{})
)

var errMalformed = errors.New("archivefeed: malformed note, or not for this key")

// A note is the plaintext of a bundle between a node and an archive. One field is set.
type note struct {
	List    *list        `cbor:"1,keyasint,omitempty"`
	Copies  [][]byte     `cbor:"2,keyasint,omitempty"` // encoded bundles
	Request *request     `cbor:"3,keyasint,omitempty"`
	Keyed   *keyedCopies `cbor:"4,keyasint,omitempty"`
	Sealed  []byte       `cbor:"5,keyasint,omitempty"` // a note with Keyed, encrypted to the archive's prekey
}

// keyedCopies are copies that the archive can open without their epochs' secrets. Descriptions
// and keys are encrypted to a long-lived key of the archive.
type keyedCopies struct {
	Descriptions [][]byte `cbor:"1,keyasint,omitempty"` // of the epochs of these and the following copies
	Copies       [][]byte `cbor:"2,keyasint,omitempty"`
	Keys         [][]byte `cbor:"3,keyasint,omitempty"` // an envelope.SpareKey for each copy
}

// A list names consecutive messages of a node, and states that the node sent no others in its period.
type list struct {
	Series uint32 `cbor:"1,keyasint"`           // random; numbers of different series are unrelated
	First  uint32 `cbor:"2,keyasint,omitempty"` // number of the first message; without any, of the next
	IDs    []byte `cbor:"3,keyasint,omitempty"` // chat.CopyIDs, joined
	Until  uint32 `cbor:"4,keyasint"`           // end of the period by the node's clock, in s since 1970
	Span   uint32 `cbor:"5,keyasint,omitempty"` // length of the period in s

	Expired []compliance.Run `cbor:"6,keyasint,omitempty"` // earlier messages whose copies the node has given up
}

func (l *list) ids() (ids []chat.CopyID) {
	for id := range slices.Chunk(l.IDs, idSize) {
		ids = append(ids, chat.CopyID(id))
	}
	return ids
}

// run returns the list's messages and period, if it was made at a time in s since 1970.
func (l *list) run(made int64) compliance.Run {
	return compliance.Run{
		Series: l.Series, First: uint64(l.First), End: uint64(l.First) + uint64(len(l.IDs)/idSize),
		From: made - int64(l.Span), Until: min(made, int64(l.Until)),
	}
}

// A request asks for the copies of some messages of a list.
type request struct {
	List     bundle.ID `cbor:"1,keyasint"`
	Missing  bitmap    `cbor:"2,keyasint"`
	Unopened bitmap    `cbor:"3,keyasint,omitempty"` // those of Missing that have arrived and need a spare key
}

// A bitmap has a bit for each message of a list, lowest first.
type bitmap []byte

func bitmapOf(indexes []int) bitmap {
	if len(indexes) == 0 {
		return nil
	}
	b := make(bitmap, slices.Max(indexes)/8+1)
	for _, i := range indexes {
		b[i/8] |= 1 << (i % 8)
	}
	return b
}

func (b bitmap) has(i int) bool { return i/8 < len(b) && b[i/8]&(1<<(i%8)) != 0 }

func parseNote(plain []byte) (note, error) {
	var n note
	if identity.UnmarshalOpen(plain, &n) != nil {
		return note{}, errMalformed
	}
	if l := n.List; l != nil && (len(l.IDs)%idSize != 0 || len(l.IDs) > maxListed*idSize || len(l.Expired) > maxExpired) {
		return note{}, errMalformed
	}
	if k := n.Keyed; k != nil && len(k.Keys) != len(k.Copies) {
		return note{}, errMalformed
	}
	return n, nil
}

// A direction has the key and the tag of the notes that one end of a pair sends.
type direction struct {
	key [32]byte
	tag identity.Tag
}

// A pair has the keys between one node and one device of an archive user.
type pair struct{ toArchive, toNode direction }

func newPair(shared [32]byte, node identity.NodeID, device identity.PublicKey) pair {
	derive := func(way byte) direction {
		key := identity.Derive(shared, identity.LabelFeedSeal, node[:], device[:], []byte{way})
		sum := identity.MAC(key, identity.LabelFeedTag)
		return direction{key, identity.Tag(sum[:len(identity.Tag{})])}
	}
	return pair{derive(0), derive(1)}
}

// purgeKey is known to both ends and to nobody else, so a purge record is a receipt.
func (d direction) purgeKey(payload []byte) bundle.PurgeKey {
	hash := sha256.Sum256(payload)
	sum := identity.MAC(d.key, identity.LabelFeedPurge, hash[:])
	return bundle.PurgeKey(sum[:len(bundle.PurgeKey{})])
}

func (d direction) receipt(b bundle.Bundle) bundle.PurgeRecord {
	return bundle.NewPurgeRecord(b, d.purgeKey(b.Payload))
}

func (d direction) bundle(kind bundle.Kind, payload []byte, key bundle.PurgeKey, life time.Duration) (bundle.Bundle, error) {
	life = max(life.Truncate(time.Minute), time.Minute)
	return bundle.New(bundle.Header{Version: bundle.Version, Tag: d.tag, Lifetime: life, Commitment: key.Commit(d.tag), Kind: kind}, payload, 0)
}

func (d direction) seal(n note, life time.Duration) (bundle.Bundle, error) {
	plain, err := identity.Marshal(n)
	if err != nil {
		return bundle.Bundle{}, err
	}
	payload := identity.Seal(d.key, plain, d.tag[:])
	return d.bundle(bundle.KindMessage, payload, d.purgeKey(payload), life)
}

func (d direction) open(b bundle.Bundle) (note, error) {
	plain, err := identity.Open(d.key, b.Payload, d.tag[:])
	if err != nil || !d.receipt(b).Valid() {
		return note{}, errMalformed
	}
	return parseNote(plain)
}
