// Package federation defines what two federated networks exchange: their admins' agreement and
// the identities on each side. FEDERATION.md has the formats and the reasons.
//
// Start with [Agreement], which consists of two signed halves. A [Word] is a signed statement
// under an agreement, and travels as a control object. Each node's [Book] validates and holds
// these statements. In names, "border" means the federation gateway, which package node/border
// implements.
package federation

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/policy"
)

// Limits.
const (
	MaxSpan    = 366 * 24 * time.Hour // longest duration of an agreement
	MaxPeople  = 250                  // on each side, so that all fit in one room
	MaxReaders = 8                    // archive users on each side
	MaxAddrs   = 8                    // addresses of a gateway
	maxHalf    = 16 << 10             // bytes of an encoded Half
)

// ErrMalformed is wrapped by every error about an invalid format.
var ErrMalformed = identity.ErrMalformed

// A Half is one network's signed part of an agreement: an offer, or the answer to one.
type Half struct {
	Root    *identity.RootRecord
	Groups  []string          // the security groups whose members take part, ascending
	Readers []identity.UserID // the network's archive users, ascending
	Border  identity.NodeID   // the network's federation gateway
	Addrs   []netip.AddrPort  // the gateway's addresses
	Until   time.Time         // end of the agreement, in whole minutes
	Answers Sum               // the Sum of the offer; zero in an offer

	Admin identity.Certificate // set by Sign and ParseHalf
	raw   []byte
}

// A Sum is the hash that identifies a Half or an Agreement.
type Sum [32]byte

// Code returns the fingerprint that two admins read to each other: 20 digits in groups of four.
func (s Sum) Code() string {
	code := ""
	for i := range 5 {
		code += fmt.Sprintf(" %04d", binary.BigEndian.Uint32(s[4*i:])%10000)
	}
	return code[1:]
}

type halfWire struct {
	_       struct{} `cbor:",toarray"`
	Root    []byte
	Groups  []string
	Readers []identity.UserID
	Border  identity.NodeID
	Addrs   []string
	Until   int64 // minutes since 1970
	Answers Sum
	Nonce   [32]byte // keeps Agreement.TagKey secret from anyone who has not seen this half
}

// The forms of signed data. The form is the first byte of what is signed.
const (
	formHalf     byte = iota + 1 // an offer or an answer
	formStanding                 // puts an agreement in force
	formParting                  // terminates an agreement
	formRoll                     // lists the users who take part
)

// signed is a body with its signature and the signing admin's certificate. A gateway signs
// without a certificate, because the agreement names its key.
type signed struct {
	_         struct{} `cbor:",toarray"`
	Body      []byte
	Admin     []byte
	Signature []byte
}

func sign(form byte, network identity.NetworkID, body any, key identity.PrivateKey, admin []byte) ([]byte, error) {
	raw, err := identity.Marshal(body)
	if err != nil {
		return nil, err
	}
	sig := key.Sign(identity.DomainFederation, slices.Concat([]byte{form}, network[:], raw))
	return identity.Marshal(signed{Body: raw, Admin: append([]byte{}, admin...), Signature: sig[:]})
}

// unwrap decodes signed data into body, without verifying it.
func unwrap(raw []byte, body any) (s signed, err error) {
	if err = identity.Unmarshal(raw, &s); err == nil {
		err = identity.Unmarshal(s.Body, body)
	}
	return s, err
}

func (s signed) verify(form byte, network identity.NetworkID, key identity.PublicKey) error {
	if !key.Verify(identity.DomainFederation, slices.Concat([]byte{form}, network[:], s.Body), s.Signature) {
		return identity.ErrSignature
	}
	return nil
}

// verifyAdmin checks that an admin of root's network with the role to federate has signed s.
func (s signed) verifyAdmin(form byte, root *identity.RootRecord) (identity.Certificate, error) {
	admin, err := identity.ParseCertificate(s.Admin)
	if err == nil {
		err = identity.Chain{admin}.Authenticate(root)
	}
	if err == nil && (admin.Class != identity.ClassAdmin || admin.Roles&identity.RoleFederate == 0) {
		err = identity.ErrRole
	}
	if err == nil {
		err = s.verify(form, root.ID(), admin.Key)
	}
	return admin, err
}

// Sign signs h as an admin of its network.
func (h Half) Sign(key identity.PrivateKey, admin identity.Certificate) (Half, error) {
	w := halfWire{
		Root: h.Root.Raw(), Groups: slices.Compact(slices.Sorted(slices.Values(h.Groups))), Readers: sortedIDs(h.Readers),
		Border: h.Border, Addrs: []string{}, Until: h.Until.Unix() / 60, Answers: h.Answers,
	}
	for _, a := range h.Addrs {
		w.Addrs = append(w.Addrs, a.String())
	}
	rand.Read(w.Nonce[:])
	raw, err := sign(formHalf, h.Root.ID(), w, key, admin.Raw())
	if err != nil {
		return h, fmt.Errorf("federation: sign: %w", err)
	}
	return ParseHalf(raw)
}

// sortedIDs returns users sorted and without duplicates. It never returns nil, which CBOR would
// encode as null.
func sortedIDs(users []identity.UserID) []identity.UserID {
	return append([]identity.UserID{}, slices.Compact(slices.SortedFunc(slices.Values(users), identity.UserID.Compare))...)
}

// ParseHalf decodes a half, and checks that it is signed by an admin of the network that the
// half names. That does not show that this is the intended network: for that, the admins must
// compare Sum().Code().
func ParseHalf(raw []byte) (h Half, err error) {
	if h, err = parseHalf(raw); err != nil {
		return Half{}, fmt.Errorf("federation: %w", err)
	}
	return h, nil
}

func parseHalf(raw []byte) (h Half, err error) {
	var w halfWire
	if len(raw) > maxHalf {
		return h, ErrMalformed
	}
	s, err := unwrap(raw, &w)
	if err != nil {
		return h, err
	}
	if len(w.Groups) == 0 || len(w.Groups) > policy.MaxGroups || slices.ContainsFunc(w.Groups, func(g string) bool { return policy.CheckName(g) != nil }) ||
		len(w.Readers) > MaxReaders || !slices.Equal(w.Readers, sortedIDs(w.Readers)) || len(w.Addrs) > MaxAddrs || w.Until <= 0 || w.Until >= 1<<31 || w.Border.IsZero() {
		return h, ErrMalformed
	}
	h = Half{Groups: w.Groups, Readers: w.Readers, Border: w.Border, Until: time.Unix(60*w.Until, 0), Answers: w.Answers, raw: slices.Clone(raw)}
	for _, text := range w.Addrs {
		a, err := netip.ParseAddrPort(text)
		if err != nil || CheckAddr(a) != nil {
			return h, ErrMalformed
		}
		h.Addrs = append(h.Addrs, a)
	}
	if h.Root, err = identity.ParseRoot(w.Root); err != nil {
		return h, err
	}
	h.Admin, err = s.verifyAdmin(formHalf, h.Root)
	return h, err
}

// CheckAddr returns an error for an address that cannot be dialled.
func CheckAddr(a netip.AddrPort) error {
	if ip := a.Addr(); a.Port() == 0 || ip.IsUnspecified() || ip.IsMulticast() || ip.Zone() != "" {
		return errors.New("nobody can be reached there")
	}
	return nil
}

// Sum returns the hash that identifies the half.
func (h Half) Sum() Sum { return identity.Hash(identity.LabelAgreement, []byte{formHalf}, h.raw) }

// An Agreement is an offer with its answer.
type Agreement struct{ Offer, Answer Half }

// Errors for two halves that cannot form an agreement.
var (
	ErrOwnOffer = errors.New("both halves are of one network")
	ErrPresets  = errors.New("the networks have different message lifetimes")
)

// Check returns an error unless a.Answer answers a.Offer, and comes from another network with
// the same preset (message and key lifetimes).
func (a Agreement) Check() error {
	switch {
	case a.Offer.Answers != Sum{} || a.Answer.Answers != a.Offer.Sum():
		return fmt.Errorf("federation: the answer is to another offer: %w", ErrMalformed)
	case a.Offer.Root.ID() == a.Answer.Root.ID():
		return ErrOwnOffer
	case a.Offer.Root.Preset() != a.Answer.Root.Preset(): // relays refuse bundles that live longer than their network allows
		return ErrPresets
	}
	return nil
}

// Sum returns the hash that identifies the agreement. It is the answer's hash, and the answer
// contains the offer's hash.
func (a Agreement) Sum() Sum { return a.Answer.Sum() }

// Until returns the earlier of the two halves' end times.
func (a Agreement) Until() time.Time {
	return slices.MinFunc([]time.Time{a.Offer.Until, a.Answer.Until}, time.Time.Compare)
}

// TagKey returns the key from which inbox tags are derived for users of the two networks. An
// inbox tag is the opaque address at which a user receives the start of an epoch, a sender's
// new conversation key.
func (a Agreement) TagKey() [32]byte {
	return identity.Hash(identity.LabelBorderKey, a.Offer.raw, a.Answer.raw)
}

// Sides returns the given network's half and the other one. ok is false if the network is not a
// party.
func (a Agreement) Sides(network identity.NetworkID) (ours, theirs Half, ok bool) {
	if a.Answer.Root.ID() == network {
		return a.Answer, a.Offer, true
	}
	return a.Offer, a.Answer, a.Offer.Root.ID() == network
}

func parseAgreement(offer, answer []byte) (a Agreement, err error) {
	var errOffer error
	a.Offer, errOffer = ParseHalf(offer)
	a.Answer, err = ParseHalf(answer)
	if err = cmp.Or(errOffer, err); err == nil {
		err = a.Check()
	}
	return a, err
}
