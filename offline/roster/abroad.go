package roster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"

	"outrider/mesh/identity"
)

// KindFederated is what is said between two networks. An Annex judges and keeps it.
const KindFederated Kind = 28

// An Annex has the objects of KindFederated. It is called without the roster's lock.
type Annex interface {
	Judge(body []byte) Verdict
	// Apply is as Roster.Apply, and tells whether anything has changed.
	Apply(body []byte) (news bool, err error)
	Keeps(body []byte) bool
}

// errAnnexed is what read says beside an object that is the annex's to judge.
var errAnnexed = fmt.Errorf("nobody here judges what networks say to each other: %w", ErrLater)

// UseAnnex comes before the first object.
func (r *Roster) UseAnnex(a Annex) { r.annex = a }

func (r *Roster) annexed(err error) bool { return r.annex != nil && errors.Is(err, errAnnexed) }

func (r *Roster) applyAnnexed(body []byte) error {
	news, err := r.annex.Apply(body)
	if news {
		r.Announce()
	}
	return err
}

// Announce wakes those who wait for a change, for one that the roster cannot see.
func (r *Roster) Announce() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.announce()
}

// Abroad returns an empty roster of another network. It has none of that network's
// secrets, and its admins move no clock here. Objects come to it through Adopt.
func Abroad(root *identity.RootRecord, clock identity.Clock, log *slog.Logger) *Roster {
	return New(root, []identity.NetworkSecret{{Generation: 1}}, struct{ identity.Clock }{clock}, log)
}

// Adopt makes of an Export's plaintext the payload that Judge and Apply take.
func (r *Roster) Adopt(plain []byte) []byte {
	s := r.Secrets()[0]
	head := binary.BigEndian.AppendUint32(nil, s.Generation)
	return append(head, identity.Seal(s.ControlKey(), plain, aad(r.root.ID(), head))...)
}

// An Export is a control object that another network needs to write to somebody here.
type Export struct {
	Plain  []byte
	Holder identity.UserID // whom it is about; zero for an admin's revocations and removal
	Step   int             // those of a lower step are needed to judge it
	Admins [][]byte        // plaintexts of the certificates of the admins that it rests on
}

// steps has the kinds that may leave the network. Nodes, tickets and policies never do.
var steps = map[Kind]int{KindRemoval: 1, KindUser: 1, KindDevice: 2, KindPrekey: 3, KindLastResort: 3, KindProfile: 3, KindRevocation: 3}

// Crosses tells whether objects of a kind are taken from another network.
func Crosses(k Kind) bool { return k == KindAdmin || steps[k] > 0 }

// Place returns a Verdict's Key and Number without judging; ok is false while the issuer is not known.
func (r *Roster) Place(payload []byte) (key [16]byte, number uint64, ok bool) {
	o, err := r.read(payload)
	if err != nil {
		return key, 0, false
	}
	return r.agentKey(o), o.number, true
}

// Export opens a stored object for another network; Plain is nil if none needs it.
func (r *Roster) Export(payload []byte) (x Export, err error) {
	o, err := r.read(payload)
	if o != nil && steps[o.Kind] == 0 {
		return x, nil
	} else if err != nil {
		return x, err
	}
	if x.Plain, _, err = r.open(payload); err != nil {
		return x, err
	}
	x.Step, x.Holder = steps[o.Kind], o.profile.user
	if leaf := o.chain.Leaf(); leaf.Class != identity.ClassAdmin {
		x.Holder = leaf.UserID()
	}
	for _, c := range []identity.Chain{o.chain, o.proof} {
		if len(c) == 0 {
			continue
		}
		admin, err := Certificate(c[len(c)-1:]).encode()
		if err != nil {
			return x, err
		}
		x.Admins = append(x.Admins, admin)
	}
	return x, nil
}
