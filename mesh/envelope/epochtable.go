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

// An epochTable has the epochs that a keyring holds, their order in each
// conversation, and what is known of how they began.
type epochTable struct {
	*base
	gaps          *gapTable
	byID          map[EpochID]*epoch
	later         map[EpochID]bool // of a later version, see passOver
	tags          map[identity.Tag]*epoch
	conversations map[ConversationID][]*epoch // oldest first
	once          map[EpochID]bool            // started with reply keys alone
	rolledBack    bool                        // see RolledBack
	backAge       int64                       // StartOver was called at this age; 0: never
}

func (t *epochTable) load() error {
	return errors.Join(t.loadOnce(), t.loadEpochs(), t.loadGaps(), t.loadBack(), t.loadWitness())
}

// An epoch as its keyring holds it.
type epoch struct {
	id         EpochID
	op         Op
	opRaw      []byte
	hash       opHash
	roster     roster
	slot       int    // this device's
	proof      []byte // root of all wraps and the issuer's signature
	learned    int64  // by the keyring's age
	superseded int64  // 0: newest of its conversation
	pending    bool   // started here, nothing drafted in it yet
	refresh    bool   // to be replaced whatever its age

	most        int // messages of one device, as far as they came or went since the start
	tag, header key
	members     map[int]*chains
	out         [2]block // indexes set aside for mail and for live positions
	used        [2]used
}

func (e *epoch) binding() binding { return binding{e.hash, e.header} }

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

// order tells which of two epochs of a conversation is newer. No date comes after
// the last one there is: there it is the one that was learnt of later.
func (e *epoch) order(o *epoch) int {
	if e.op.Sent == math.MaxUint64 && o.op.Sent == math.MaxUint64 && e.learned != o.learned {
		return cmp.Compare(e.learned, o.learned)
	}
	return cmp.Or(cmp.Compare(e.op.Sent, o.op.Sent), strings.Compare(string(e.id[:]), string(o.id[:])))
}

// wireEpoch is the record of an epoch.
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
			if err := t.passOver(name); err != nil {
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

// add puts an epoch into the indexes of the keyring.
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

// chains yields the chains of all epochs.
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

func (t *epochTable) loadGaps() error {
	var gone []string
	for name, value := range t.rec.Records(gapsPrefix) {
		if t.ofLater(gapsPrefix, name) {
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
