package envelope

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
)

// An epochTable holds a keyring's epochs, indexed by ID, by tag and by conversation. An epoch
// is the period for which a conversation uses one shared secret.
type epochTable struct {
	*base
	gaps          *gapTable
	byID          map[EpochID]*epoch
	later         map[EpochID]bool            // stored by a later release and not loaded; see skipUnsupported
	tags          map[identity.Tag]*epoch     // by the address of each day's bundles
	conversations map[ConversationID][]*epoch // oldest first
	once          map[EpochID]bool            // epochs that were started only with single-use reply keys, in place of published prekeys
	rolledBack    bool                        // see Keyring.RolledBack
	startOverAge  int64                       // the keyring's age (its own clock) at the last StartOver; 0 if never
}

func (t *epochTable) load() error {
	return errors.Join(t.loadOnce(), t.loadEpochs(), t.loadGaps(), t.loadStartOver(), t.loadUsed())
}

// An epoch is the in-memory state of one epoch.
type epoch struct {
	id         EpochID
	op         Op // the operation that started it
	opRaw      []byte
	hash       opHash
	roster     roster // the member devices; a member's index is its slot
	slot       int    // this device's index in roster
	proof      []byte // Merkle root of all wraps (the secret, encrypted for each member), and the issuer's signature
	learned    int64  // the keyring's age when it learned of the epoch
	superseded int64  // the keyring's age when a newer epoch replaced it; 0 if none has
	pending    bool   // started on this device, and not yet used for a message
	refresh    bool   // must be replaced regardless of its age

	most        int             // the most messages that any one device has sent or received in this epoch since loading
	mostLive    int             // the same for live positions
	tag, header key             // keys for bundle tags and for message headers
	members     map[int]*chains // each member's key chains, by slot; filled on demand
	out         [2]block        // the indexes reserved for sending, in this device's message chain and its live-position chain
	used        [2]used         // for the same two chains, the stored limits below which indexes may have been used
}

// noteIndex records that a message or a live position was sent or opened at a place of a chain.
func (e *epoch) noteIndex(at position) {
	if at.live() {
		e.mostLive = max(e.mostLive, int(at.counter())+1)
	} else {
		e.most = max(e.most, int(at.counter())+1)
	}
}

func (e *epoch) binding() binding { return binding{e.hash, e.header} }

// member returns the key chains of the member in a slot, and creates their entry on first use.
func (e *epoch) member(slot int) *chains {
	c := e.members[slot]
	if c == nil {
		c = &chains{epoch: e.id, slot: slot}
		if e.op.Kind == OpLarge {
			c.leaf = leafOf(slot, len(e.roster))
		}
		e.members[slot] = c
	}
	return c
}

// order compares two epochs of a conversation, oldest first, by their issuers' timestamps. An
// issuer cannot follow an epoch that has the maximum timestamp with a higher one. So if both
// epochs have the maximum, the one that this keyring learned later is newer.
func (e *epoch) order(o *epoch) int {
	if e.op.Sent == math.MaxUint64 && o.op.Sent == math.MaxUint64 && e.learned != o.learned {
		return cmp.Compare(e.learned, o.learned)
	}
	return cmp.Or(cmp.Compare(e.op.Sent, o.op.Sent), strings.Compare(string(e.id[:]), string(o.id[:])))
}

// wireEpoch is the stored record of an epoch.
type wireEpoch struct {
	_          struct{} `cbor:",toarray"`
	Version    uint64
	Op         []byte
	Roster     []byte
	Proof      []byte
	Learned    int64
	Superseded int64
	Pending    bool
	Refresh    bool
}

const (
	epochPrefix  = "epoch/"
	epochVersion = 1
)

func (t *epochTable) putRecord(e *epoch) error {
	value, err := identity.Marshal(wireEpoch{
		Version: epochVersion, Op: e.opRaw, Roster: e.roster.encode(), Proof: e.proof,
		Learned: e.learned, Superseded: e.superseded, Pending: e.pending, Refresh: e.refresh,
	})
	if err != nil {
		return err
	}
	if err := t.rec.PutRecord(e.recordKey(), value); err != nil {
		return fmt.Errorf("envelope: store record of epoch: %w", err)
	}
	return nil
}

func (t *epochTable) loadEpochs() error {
	var gone []string
	for name, value := range t.records() {
		e, err := t.read(value)
		switch {
		case errors.Is(err, ErrUnsupported):
			if err := t.skipUnsupported(name); err != nil {
				return err
			}
		case errors.Is(err, secret.ErrNone):
			gone = append(gone, name) // recorded, but a crash came before its secrets were committed
		case err != nil:
			return fmt.Errorf("envelope: load epoch: %w", err)
		default:
			t.add(e)
		}
	}
	for _, es := range t.conversations {
		slices.SortFunc(es, (*epoch).order)
	}
	for _, name := range gone {
		if err := t.rec.PutRecord(name, nil); err != nil {
			return fmt.Errorf("envelope: delete record of epoch: %w", err)
		}
	}
	return nil
}

func (t *epochTable) records() iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for _, prefix := range []string{epochPrefix, groupPrefix} {
			for name, value := range t.rec.Records(prefix) {
				if !yield(name, value) {
					return
				}
			}
		}
	}
}

// read decodes an epoch's record and fetches its keys from the vault, the store for erasable secrets.
func (t *epochTable) read(value []byte) (*epoch, error) {
	if v := recordVersion(value); v > epochVersion {
		return nil, fmt.Errorf("envelope: record of epoch of version %d: %w", v, ErrUnsupported)
	}
	var w wireEpoch
	if err := identity.Unmarshal(value, &w); err != nil || w.Version != epochVersion {
		return nil, malformed("record of epoch")
	}
	op, err := ParseOp(w.Op)
	if err != nil {
		return nil, err
	}
	if !t.self.readable(op) {
		return nil, fmt.Errorf("envelope: record of epoch of operation %d: %w", op.Kind, ErrUnsupported)
	}
	r, err := parseRoster(w.Roster)
	if err != nil {
		return nil, err
	}
	hash := hashOp(t.self.realm(op), w.Op)
	e := &epoch{
		id: hash.epoch(), op: op, opRaw: w.Op, hash: hash, roster: r, slot: r.slot(t.self.Device), proof: w.Proof,
		learned: w.Learned, superseded: w.Superseded, pending: w.Pending, refresh: w.Refresh,
		members: map[int]*chains{},
	}
	secret, err := t.box.Get(t.box.epochID(e.id), epochSecretSize)
	if err != nil {
		return nil, err
	}
	defer clear(secret)
	e.tag, e.header = key(secret[:32]), key(secret[32:64])
	return e, nil
}

// epochSecretSize is the size of an epoch's secret in the vault: tag key,
// header key and control key.
const epochSecretSize = 96

// add puts an epoch into the table's indexes.
func (t *epochTable) add(e *epoch) {
	t.byID[e.id] = e
	for j := range uint32(Days) {
		t.tags[dayTag(e.tag, j)] = e
	}
	es := append(t.conversations[e.op.Conversation], e)
	slices.SortFunc(es, (*epoch).order)
	t.conversations[e.op.Conversation] = es
}

func (t *epochTable) remove(e *epoch) {
	delete(t.byID, e.id)
	for j := range uint32(Days) {
		delete(t.tags, dayTag(e.tag, j))
	}
	es := slices.DeleteFunc(t.conversations[e.op.Conversation], func(o *epoch) bool { return o == e })
	if len(es) == 0 {
		delete(t.conversations, e.op.Conversation)
	} else {
		t.conversations[e.op.Conversation] = es
	}
	for _, c := range e.members {
		t.gaps.drop(c)
	}
}

// chains yields the key chains of all members of all epochs.
func (t *epochTable) chains() iter.Seq[*chains] {
	return func(yield func(*chains) bool) {
		for _, e := range t.byID {
			for _, c := range e.members {
				if !yield(c) {
					return
				}
			}
		}
	}
}

// loadGaps loads the records of gaps (the keys of messages that were skipped and may still
// arrive), and deletes those whose epoch is gone.
func (t *epochTable) loadGaps() error {
	var gone []string
	for name, value := range t.rec.Records(gapsPrefix) {
		if t.ofSkippedEpoch(gapsPrefix, name) {
			continue
		}
		id, slot, err := parseGapsKey(name)
		if err != nil {
			return err
		}
		e := t.byID[id]
		if e == nil || slot >= len(e.roster) {
			gone = append(gone, name)
			continue
		}
		if err := e.member(slot).readRecord(value); err != nil {
			return err
		}
		t.gaps.atMost += e.member(slot).gapCount()
	}
	for _, name := range gone {
		if err := t.rec.PutRecord(name, nil); err != nil {
			return fmt.Errorf("envelope: delete record of gaps: %w", err)
		}
	}
	return nil
}
