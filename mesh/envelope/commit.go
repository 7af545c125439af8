package envelope

import (
	"cmp"
	"fmt"

	"outrider/mesh/identity"
)

// Whoever starts an epoch seals its secret for each member apart. A changed
// program could seal another one for the archive's reader, who would then be a
// member by name and read nothing. So the operation, which all members get and
// the issuer signs, has a hash of the secret: who opens a wrap with another one
// holds the issuer's signature under both.

func commitment(wrapped key) [32]byte { return identity.Hash(identity.LabelEpochCommit, wrapped[:]) }

func (o Op) committed() bool { return o.Commit != [32]byte{} }

// unwrap opens the secret that one device sealed for another. ok is false if it is
// not the one that the operation has the hash of, or does not open at all.
func (o Op) unwrap(hash opHash, from, to identity.DeviceID, opener key, sealed []byte) (wrapped key, ok bool) {
	plain, err := opener.open(sealed, secretAAD(hash, from, to, o.RosterHash))
	if err != nil || len(plain) != len(wrapped) {
		return wrapped, false
	}
	defer clear(plain)
	wrapped = key(plain)
	return wrapped, !o.committed() || o.Commit == commitment(wrapped)
}

// A WrongSecret is the ErrWrongSecret that says who gave this device another
// secret than the others, and proves it.
type WrongSecret struct {
	Issuer  identity.DeviceID
	Members []Member
	Proof   []byte // for CheckWrongSecret
}

func (e *WrongSecret) Error() string {
	return "envelope: open epoch: " + ErrWrongSecret.Error()
}

// Is makes the error an ErrWrongSecret.
func (e *WrongSecret) Is(target error) bool { return target == ErrWrongSecret }

// wrongProof is everything that the issuer signed about one wrap, and the key
// that opens the secret in it: good for that and nothing else.
type wrongProof struct {
	_         struct{} `cbor:",toarray"`
	Op        []byte
	Device    []byte
	Number    uint32
	Header    []byte
	Enc       []byte
	Leaf      uint64
	Leaves    uint64
	Path      []byte
	Signature []byte
	Secret    []byte
	Reply     []byte
	Opener    []byte
}

func wrongSecret(e *epoch, device identity.DeviceID, number uint32, header, enc []byte, f frame, opener key) error {
	proof, err := identity.Marshal(wrongProof{
		Op: f.Op, Device: device[:], Number: number, Header: header, Enc: enc, Leaf: f.Leaf, Leaves: f.Leaves, Path: f.Path,
		Signature: f.Signature, Secret: f.Secret, Reply: f.rest(), Opener: opener[:],
	})
	if err != nil {
		return err
	}
	return &WrongSecret{Issuer: e.op.Issuer, Members: e.roster, Proof: proof}
}

// CheckWrongSecret lets anybody judge the proof of a WrongSecret: nil means that
// the device with the given key signed one secret for all and gave another one
// to the member returned. A wrap whose secret does not open at all proves that to
// its reader alone, who could have named a wrong key for it: that is ErrForged.
func CheckWrongSecret(network identity.NetworkID, issuer identity.PublicKey, proof []byte) (to identity.DeviceID, err error) {
	var p wrongProof
	if identity.Unmarshal(proof, &p) != nil || len(p.Device) != len(to) || len(p.Opener) != len(key{}) || len(p.Header) > MaxHeader || p.Leaves > MaxMembers {
		return to, malformed("proof of a wrong secret")
	}
	to = identity.DeviceID(p.Device)
	op, err := ParseOp(p.Op)
	if err != nil {
		return to, err
	}
	hash := hashOp(cmp.Or(op.Border, network), p.Op)
	root, ok := climb(wrapLeaf(to, p.Number, p.Header, p.Enc, p.Secret, p.Reply), p.Path, int(p.Leaf), int(p.Leaves))
	if !ok || issuer.DeviceID() != op.Issuer || !issuer.Verify(identity.DomainEpoch, epochSigned(hash, root), p.Signature) {
		return to, forged("proof of a wrong secret: signature")
	}
	plain, err := key(p.Opener).open(p.Secret, secretAAD(hash, op.Issuer, to, op.RosterHash))
	if err != nil || len(plain) != len(key{}) {
		return to, forged("proof of a wrong secret: it does not open")
	}
	if !op.committed() || op.Commit == commitment(key(plain)) {
		return to, forged(fmt.Sprintf("proof of a wrong secret: %v got the right one", to))
	}
	return to, nil
}
