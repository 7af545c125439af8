package federation

import (
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// A Word is the body of a control object of roster.KindFederated: one byte that tells its
// form, then the form.
type Word []byte

// saysPerson is the form that nobody signs: a network's id, then one of its control objects.
const saysPerson byte = 5

// A WordID names a word on a crossing.
type WordID [16]byte

// ID names the word.
func (w Word) ID() WordID {
	sum := identity.Hash(identity.LabelAgreement, []byte{0}, w)
	return WordID(sum[:16])
}

// Object is the word as a control object.
func (w Word) Object() roster.Object { return roster.Object{Kind: roster.KindFederated, Body: w} }

func word(says byte, network identity.NetworkID, body any, key identity.PrivateKey, admin []byte) (Word, error) {
	raw, err := sign(says, network, body, key, admin)
	if err != nil {
		return nil, fmt.Errorf("federation: sign: %w", err)
	}
	return append(Word{says}, raw...), nil
}

type standingWire struct {
	_      struct{} `cbor:",toarray"`
	Offer  []byte
	Answer []byte
	Label  string
	At     uint64 // ms since 1970
}

// Standing puts an agreement in force in the signer's network, where the other one is
// called by a label. Of two with one network the later counts.
func Standing(home identity.NetworkID, a Agreement, label string, at time.Time, key identity.PrivateKey, admin identity.Certificate) (Word, error) {
	return word(saysStanding, home, standingWire{Offer: a.Offer.raw, Answer: a.Answer.raw, Label: label, At: uint64(at.UnixMilli())}, key, admin.Raw())
}

type partingWire struct {
	_         struct{} `cbor:",toarray"`
	Agreement Sum
	Network   identity.NetworkID // the signer's
}

// Parting ends an agreement for good, in both networks.
func Parting(home identity.NetworkID, agreement Sum, key identity.PrivateKey, admin identity.Certificate) (Word, error) {
	return word(saysParting, home, partingWire{Agreement: agreement, Network: home}, key, admin.Raw())
}

type rollWire struct {
	_         struct{} `cbor:",toarray"`
	Agreement Sum
	At        uint64 // ms since 1970; the higher replaces the lower
	People    []identity.UserID
}

// Roll is a border's list of who is in its network's chosen groups.
func Roll(home identity.NetworkID, agreement Sum, at time.Time, people []identity.UserID, border identity.PrivateKey) (Word, error) {
	return word(saysRoll, home, rollWire{Agreement: agreement, At: uint64(at.UnixMilli()), People: byID(people)}, border, nil)
}

// Person brings a control object of a network, opened, to another one.
func Person(home identity.NetworkID, plain []byte) Word {
	return append(append(Word{saysPerson}, home[:]...), plain...)
}

// From tells whether the border of a network may bring this word over: nothing of third
// networks, and no agreement.
func (w Word) From(network identity.NetworkID, agreement Sum) bool {
	var parting partingWire
	var roll rollWire
	switch {
	case len(w) == 0:
	case w[0] == saysPerson:
		return len(w) > len(network) && identity.NetworkID(w[1:]) == network
	case w[0] == saysParting:
		_, err := unwrap(w[1:], &parting)
		return err == nil && parting.Agreement == agreement && parting.Network == network
	case w[0] == saysRoll:
		_, err := unwrap(w[1:], &roll)
		return err == nil && roll.Agreement == agreement
	}
	return false
}

var labelForm = regexp.MustCompile(`^[\p{Ll}\p{Lo}\p{Nd}][\p{Ll}\p{Lo}\p{Nd}\p{M}-]*$`)

// ValidLabel tells whether a text can stand behind the @ of a name.
func ValidLabel(label string) bool {
	return utf8.RuneCountInString(label) <= 24 && labelForm.MatchString(label) // counted in the pattern, it compiles to megabytes
}

// LabelOf makes a label of a network's name, as far as that goes.
func LabelOf(name string) string { return strings.Join(strings.Fields(strings.ToLower(name)), "-") }
