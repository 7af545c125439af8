package federation

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"outrider/mesh/identity"
	"outrider/mesh/lazyregexp"
	"outrider/offline/roster"
)

// A Word is a signed statement about a federation agreement. It is the body of a control object
// (an object that the mesh gives to every node) of roster.KindFederated. Its first byte, the
// form, gives its type, and the content follows.
type Word []byte

// formPerson is the only form without a signature of its own. Its content is a network's id,
// followed by one of that network's control objects.
const formPerson byte = 5

// A WordID identifies a statement on a connection between gateways.
type WordID [16]byte

// ID returns the statement's hash.
func (w Word) ID() WordID {
	sum := identity.Hash(identity.LabelAgreement, []byte{0}, w)
	return WordID(sum[:16])
}

// Object returns the statement as a control object.
func (w Word) Object() roster.Object { return roster.Object{Kind: roster.KindFederated, Body: w} }

func signWord(form byte, network identity.NetworkID, body any, key identity.PrivateKey, admin []byte) (Word, error) {
	raw, err := sign(form, network, body, key, admin)
	if err != nil {
		return nil, fmt.Errorf("federation: sign: %w", err)
	}
	return append(Word{form}, raw...), nil
}

type standingWire struct {
	_      struct{} `cbor:",toarray"`
	Offer  []byte
	Answer []byte
	Label  string
	At     uint64 // ms since 1970
}

// Standing returns the statement that puts an agreement in force in the signer's network. label
// is what follows the @ in the names of the other network's users. Of two such statements about
// one network, the later applies.
func Standing(home identity.NetworkID, a Agreement, label string, at time.Time, key identity.PrivateKey, admin identity.Certificate) (Word, error) {
	return signWord(formStanding, home, standingWire{Offer: a.Offer.raw, Answer: a.Answer.raw, Label: label, At: uint64(at.UnixMilli())}, key, admin.Raw())
}

type partingWire struct {
	_         struct{} `cbor:",toarray"`
	Agreement Sum
	Network   identity.NetworkID // the signer's
}

// Parting returns the statement that permanently terminates an agreement in both networks.
func Parting(home identity.NetworkID, agreement Sum, key identity.PrivateKey, admin identity.Certificate) (Word, error) {
	return signWord(formParting, home, partingWire{Agreement: agreement, Network: home}, key, admin.Raw())
}

type rollWire struct {
	_         struct{} `cbor:",toarray"`
	Agreement Sum
	At        uint64 // ms since 1970; the higher replaces the lower
	People    []identity.UserID
}

// Roll returns a gateway's signed list of its network's users who take part in an agreement.
func Roll(home identity.NetworkID, agreement Sum, at time.Time, people []identity.UserID, border identity.PrivateKey) (Word, error) {
	return signWord(formRoll, home, rollWire{Agreement: agreement, At: uint64(at.UnixMilli()), People: sortedIDs(people)}, border, nil)
}

// Person returns the statement that carries a decrypted control object, such as a user's
// certificate, from its home network to another network.
func Person(home identity.NetworkID, plain []byte) Word {
	return append(append(Word{formPerson}, home[:]...), plain...)
}

// From reports whether the given network's gateway may send w under an agreement. It may not
// send statements about third networks, or put an agreement in force.
func (w Word) From(network identity.NetworkID, agreement Sum) bool {
	var parting partingWire
	var roll rollWire
	switch {
	case len(w) == 0:
	case w[0] == formPerson:
		return len(w) > len(network) && identity.NetworkID(w[1:]) == network
	case w[0] == formParting:
		_, err := unwrap(w[1:], &parting)
		return err == nil && parting.Agreement == agreement && parting.Network == network
	case w[0] == formRoll:
		_, err := unwrap(w[1:], &roll)
		return err == nil && roll.Agreement == agreement
	}
	return false
}

var labelForm = lazyregexp.New(`^[\p{Ll}\p{Lo}\p{Nd}][\p{Ll}\p{Lo}\p{Nd}\p{M}-]*$`)

// ValidLabel reports whether label may follow the @ in a user's name.
func ValidLabel(label string) bool {
	return utf8.RuneCountInString(label) <= 24 && labelForm().MatchString(label) // the length is checked here because a repeat count in the pattern would compile to megabytes
}

// LabelOf derives a label from a network's name. The result may still fail ValidLabel.
func LabelOf(name string) string { return strings.Join(strings.Fields(strings.ToLower(name)), "-") }
