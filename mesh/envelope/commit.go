package envelope

import (
	"cmp"
	"fmt"

	"outrider/mesh/identity"
)

// The issuer of an epoch (a conversation's key period) encrypts the epoch's secret separately
// for each member. Each such copy is called a wrap. One member may be the archive's reader, the
// device that receives messages for the compliance archive. A modified program could give that
// reader a different secret, so that it is listed as a member but can decrypt nothing.
//
// To prevent that, the signed operation that starts the epoch contains a hash of the secret,
// the commitment. All members receive that operation. If a device's wrap holds another secret,
// the device can prove it, because the issuer has signed both the commitment and the wrap.

// commitment returns the hash of an epoch's secret, for Op.Commit.
func commitment(wrapped key) [32]byte { return identity.Hash(identity.LabelEpochCommit, wrapped[:]) }

func (o Op) committed() bool { return o.Commit != [32]byte{} }

// unwrap decrypts the epoch secret that one device sealed for another. It returns false if
// decryption fails or the secret does not match the operation's commitment.
func (o Op) unwrap(hash opHash, from, to identity.DeviceID, opener key, sealed []byte) (wrapped key, ok bool) {
	plain, err := opener.open(sealed, secretAAD(hash, from, to, o.RosterHash))
	if err != nil || len(plain) != len(wrapped) {
		return wrapped, false
	}
	defer clear(plain)
	wrapped = key(plain)
	return wrapped, !o.committed() || o.Commit == commitment(wrapped)
}

// WrongSecret is the error, matching ErrWrongSecret, for an issuer that gave this device a
// different secret from the one it committed to. It carries the proof.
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

// wrongSecretProof holds everything that the issuer signed about one wrap, and the key that
// decrypts the secret in that wrap. The key decrypts nothing else.
type wrongSecretProof struct {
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
	proof, err := identity.Marshal(wrongSecretProof{
		Op: f.Op, Device: device[:], Number: number, Header: header, Enc: enc, Leaf: f.Leaf, Leaves: f.Leaves, Path: f.Path,
		Signature: f.Signature, Secret: f.Secret, Reply: f.rest(), Opener: opener[:],
	})
	if err != nil {
		return err
	}
	return &WrongSecret{Issuer: e.op.Issuer, Members: e.roster, Proof: proof}
}

// CheckWrongSecret verifies a WrongSecret's proof, and needs no secrets. A nil error means that
// the issuer committed to one secret and gave another to the returned member.
//
// A secret that does not decrypt at all proves nothing to a third party, because the member
// could have supplied a wrong key. That case returns ErrForged.
func CheckWrongSecret(network identity.NetworkID, issuer identity.PublicKey, proof []byte) (to identity.DeviceID, err error) {
	var p wrongSecretProof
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
