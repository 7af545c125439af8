package note

import (
	"bytes"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/identity"
)

// A Kind says what an order is for.
type Kind uint8

// The kinds. One that is not known here is refused, and carried all the same.
const (
	Ask      Kind = 1 // report now, and from now on
	Name     Kind = 2
	Settings Kind = 3
	Package  Kind = 4 // programs of one version
	Word     Kind = 5 // to run a package, or to stop with that; a stop with a Version rolls that back

	ConfirmPolicy     Kind = 6 // report once version Sequence of the group Name has arrived
	ConfirmRevocation Kind = 7 // the same for the admin's revocation number Sequence

	Require Kind = 8  // packages need a second admin's signature
	Approve Kind = 9  // that signature, for the command in Package
	Waive   Kind = 10 // one of two votes to end the requirement in Package
)

// Limits of an order.
const (
	MaxName     = 64 // bytes
	MaxNodes    = 64 // that a word names
	MaxPrograms = 8
	MaxProgram  = 256 << 20 // bytes
	MaxTrial    = 24 * time.Hour
	maxNumber   = 1 << 53
)

// An Order is what an admin has signed.
type Order struct {
	Kind   Kind   `cbor:"1,keyasint"`
	Number uint64 `cbor:"2,keyasint"`           // of one kind and node the highest counts
	Made   int64  `cbor:"3,keyasint"`           // Unix time
	Node   []byte `cbor:"4,keyasint,omitempty"` // whom it is for; none: all

	Name     string            `cbor:"5,keyasint,omitempty"`
	Set      map[string]string `cbor:"6,keyasint,omitempty"` // values as in TOML; an empty one ends a push
	Version  string            `cbor:"7,keyasint,omitempty"`
	Programs []Program         `cbor:"8,keyasint,omitempty"`
	Package  []byte            `cbor:"9,keyasint,omitempty"`  // ID of the one to run; none: stop
	Nodes    [][]byte          `cbor:"10,keyasint,omitempty"` // that are to run it; none: all
	Last     []byte            `cbor:"11,keyasint,omitempty"` // the node that goes last
	WatchS   uint32            `cbor:"12,keyasint,omitempty"`
	WithinS  uint32            `cbor:"13,keyasint,omitempty"`
	Sequence uint64            `cbor:"14,keyasint,omitempty"`
	Core     *Core             `cbor:"15,keyasint,omitempty"` // with Settings
	ReplyTo  []byte            `cbor:"16,keyasint,omitempty"` // with Ask: the node that may read the card

	Signer identity.Certificate `cbor:"-"`
	Raw    []byte               `cbor:"-"` // as signed
}

// Core gives a node access to a core.
type Core struct {
	_       struct{} `cbor:",toarray"`
	Servers []string
	Secrets []byte // encrypted to the node
}

// Confirms reports whether an order asks for the receipt of a config link.
func (o Order) Confirms() bool { return o.Kind == ConfirmPolicy || o.Kind == ConfirmRevocation }

// Undoes reports whether an order is a rollback. Release 2 reads it as a stop.
func (o Order) Undoes() bool { return o.Kind == Word && o.Package == nil && o.Version != "" }

// A Program is the binary for one architecture, and the blob that holds it packed.
type Program struct {
	_      struct{} `cbor:",toarray"`
	Arch   string   // as GOARCH
	SHA256 [32]byte
	Size   int64
	Root   [32]byte
	Length uint64
	Key    [32]byte
	Stream uint64
	Packed bool
}

// Seal says how the blob is opened.
func (p Program) Seal() fileseal.Seal {
	return fileseal.Seal{Blob: blob.Descriptor{Root: p.Root, Length: p.Length}, Key: p.Key, Size: uint64(p.Size), Stream: p.Stream, Packed: p.Packed}
}

// Tag is that of the blob's bundle.
func (p Program) Tag() identity.Tag {
	sum := identity.MAC(p.Key, identity.LabelFleetTag)
	return identity.Tag(sum[:8])
}

// May reports whether the holder of a certificate may give orders of a kind. Code
// can do all that any role can, so it takes them all.
func May(c identity.Certificate, k Kind) bool {
	if c.Class != identity.ClassAdmin || c.Board() { // a board's key has no password
		return false
	}
	switch k {
	case Ask:
		return true
	case ConfirmRevocation:
		return c.Roles&identity.RoleRevoke != 0
	case Name, Settings, ConfirmPolicy:
		return c.Roles&identity.RoleConfig != 0
	case Package, Word, Require, Approve, Waive:
		return c.Roles&identity.RoleAdmin == identity.RoleAdmin
	}
	return false
}

// Sign returns the bytes that ReadOrder reads.
func (o Order) Sign(network identity.NetworkID, key identity.PrivateKey, c identity.Certificate) ([]byte, error) {
	return sign(network, identity.DomainFleetOrder, key, c.Raw(), o)
}

// ReadOrder reads an order of an admin of the network who may give it. Dates and
// revocations are the caller's to judge.
func ReadOrder(root *identity.RootRecord, raw []byte) (o Order, err error) {
	s, err := split(raw)
	if err != nil {
		return o, err
	}
	c, err := identity.ParseCertificate(s.Signer)
	if err == nil {
		err = identity.Chain{c}.Authenticate(root)
	}
	if err == nil {
		err = s.read(root.ID(), identity.DomainFleetOrder, c.Key, &o)
	}
	switch {
	case err != nil:
		return Order{}, err
	case !May(c, o.Kind), o.Core != nil && !May(c, Package):
		return Order{}, identity.ErrRole
	case !o.sound():
		return Order{}, fmt.Errorf("beyond a limit: %w", ErrMalformed)
	}
	o.Signer, o.Raw = c, raw
	return o, nil
}

func (o Order) sound() bool {
	forOne, trial := len(o.Node) == len(identity.NodeID{}), uint32(MaxTrial/time.Second)
	if o.Number == 0 || o.Number > maxNumber || !forOne && len(o.Node) > 0 || o.WatchS > trial || o.WithinS > trial {
		return false
	}
	switch o.Kind {
	case Name:
		return forOne && GoodName(o.Name)
	case Settings:
		return forOne && (len(o.Set) > 0 || o.Core != nil)
	case ConfirmPolicy, ConfirmRevocation:
		return !forOne && o.Sequence > 0
	case Package:
		for _, p := range o.Programs {
			if p.Size <= 0 || p.Size > MaxProgram || p.Seal().Check() != nil {
				return false
			}
		}
		return !forOne && GoodVersion(o.Version) && len(o.Programs) > 0 && len(o.Programs) <= MaxPrograms
	case Require, Approve, Waive:
		return !forOne
	case Word:
		return !forOne && len(o.Nodes) <= MaxNodes
	}
	return true
}

// GoodName reports whether a node may be called so. No name takes one away.
func GoodName(s string) bool {
	return len(s) <= MaxName && utf8.ValidString(s) && s == strings.TrimSpace(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsGraphic(r) })
}

// ID names an order.
func (o Order) ID() []byte {
	sum := identity.Hash(identity.LabelFleetOrder, o.Raw)
	return sum[:]
}

// Outranks decides between two orders of one kind and node, alike everywhere.
func (o Order) Outranks(other Order) bool {
	return o.Number > other.Number || o.Number == other.Number && bytes.Compare(o.Raw, other.Raw) > 0
}

// Program returns that of a package for an architecture.
func (o Order) Program(arch string) (Program, bool) {
	for _, p := range o.Programs {
		if p.Arch == arch {
			return p, true
		}
	}
	return Program{}, false
}

// Means reports whether a word is for a node.
func (o Order) Means(id identity.NodeID) bool {
	for _, n := range o.Nodes {
		if bytes.Equal(n, id[:]) {
			return true
		}
	}
	return len(o.Nodes) == 0
}
