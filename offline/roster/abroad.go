package roster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"

	"outrider/mesh/identity"
)

// KindFederated is the kind of the control objects (signed objects that the mesh gives to every
// node) that concern federation with other networks. An Annex validates and keeps them.
const KindFederated Kind = 28

// An Annex handles the objects of KindFederated for the roster. Its methods correspond to the
// roster's, and are called without the roster's lock.
type Annex interface {
	Judge(body []byte) Verdict
	// Apply is like Roster.Apply, and also reports whether anything changed.
	Apply(body []byte) (news bool, err error)
	Keeps(body []byte) bool
}

// errAnnexed is the error that Roster.read returns together with an object that the Annex must
// validate.
var errAnnexed = fmt.Errorf("nobody here judges what networks say to each other: %w", ErrLater)

// UseAnnex sets the Annex. Call it before the first object is judged or applied.
func (r *Roster) UseAnnex(a Annex) { r.annex = a }

// annexed reports whether err is errAnnexed and there is an Annex to take the object.
func (r *Roster) annexed(err error) bool { return r.annex != nil && errors.Is(err, errAnnexed) }

func (r *Roster) applyAnnexed(body []byte) error {
	news, err := r.annex.Apply(body)
	if news {
		r.Announce()
	}
	return err
}

// Announce wakes the waiters on Changed, after a change that happened outside the roster.
func (r *Roster) Announce() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.announce()
}

// Abroad returns an empty roster for the users and keys of another, federated network. The
// roster has none of that network's secrets, and dates signed by that network's admins do not
// move the local clock. Convert that network's objects with Adopt before judging or applying
// them.
func Abroad(root *identity.RootRecord, clock identity.Clock, log *slog.Logger) *Roster {
	return New(root, []identity.NetworkSecret{{Generation: 1}}, struct{ identity.Clock }{clock}, log)
}

// Adopt converts an Export's plaintext into a payload for Judge and Apply.
func (r *Roster) Adopt(plain []byte) []byte {
	s := r.Secrets()[0]
	head := binary.BigEndian.AppendUint32(nil, s.Generation)
	return append(head, identity.Seal(s.ControlKey(), plain, aad(r.root.ID(), head))...)
}

// An Export is a control object that a federated network needs in order to send messages to a
// user of this one.
type Export struct {
	Plain  []byte
	Holder identity.UserID // the user that it is about; zero for an admin's revocations and removal
	Step   int             // dependency order: validating the object needs the objects of lower steps
	Admins [][]byte        // plaintexts of the admin certificates that it depends on
}

// exportSteps gives the Step of each kind that may leave the network. Node certificates, join
// links' certificates and policies never leave it.
var exportSteps = map[Kind]int{KindRemoval: 1, KindUser: 1, KindDevice: 2, KindPrekey: 3, KindLastResort: 3, KindProfile: 3, KindRevocation: 3}

// Crosses reports whether objects of kind k are accepted from a federated network.
func Crosses(k Kind) bool { return k == KindAdmin || exportSteps[k] > 0 }

// Place returns the Key and Number that Judge would put in its Verdict, without validating the
// object. Among objects with the same key, the one with the highest number replaces the others.
// The last result is false while the object's issuer is unknown.
func (r *Roster) Place(payload []byte) (key [16]byte, number uint64, ok bool) {
	o, err := r.read(payload)
	if err != nil {
		return key, 0, false
	}
	return r.agentKey(o), o.number, true
}

// Export decrypts a stored object for a federated network. Plain is nil if objects of its kind
// are not exported.
func (r *Roster) Export(payload []byte) (x Export, err error) {
	o, err := r.read(payload)
	if o != nil && exportSteps[o.Kind] == 0 {
		return x, nil
	} else if err != nil {
		return x, err
	}
	if x.Plain, _, err = r.open(payload); err != nil {
		return x, err
	}
	x.Step, x.Holder = exportSteps[o.Kind], o.profile.user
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
