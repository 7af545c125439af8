package note

import (
	"bytes"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/identity"
)

// A Kind says what an order is for.
type Kind uint8

// The kinds of order. A node refuses an unknown kind, but still relays it.
const (
	Ask      Kind = 1 // report now, and keep reporting
	Name     Kind = 2 // name a node
	Settings Kind = 3 // change a node's settings
	Package  Kind = 4 // programs of one version
	Word     Kind = 5 // rollout: run a package, or stop; a stop with a Version rolls that version back

	ConfirmPolicy     Kind = 6 // report once version Sequence of the group Name has arrived
	ConfirmRevocation Kind = 7 // the same for the admin's revocation number Sequence

	Require Kind = 8  // packages need a second admin's signature
	Approve Kind = 9  // that signature, for the order whose ID is in Package
	Waive   Kind = 10 // one of two votes to end the requirement whose ID is in Package
)

// Limits of an order.
const (
	MaxName     = 64 // bytes
	MaxNodes    = 64 // in one rollout order
	MaxPrograms = 8
	MaxProgram  = 256 << 20 // bytes
	MaxTrial    = 24 * time.Hour
	maxNumber   = 1 << 53
)

// An Order is an admin's signed command to one node or all.
type Order struct {
	Kind   Kind   `cbor:"1,keyasint"`
	Number uint64 `cbor:"2,keyasint"`           // for each kind and node, the highest wins
	Made   int64  `cbor:"3,keyasint"`           // Unix time
	Node   []byte `cbor:"4,keyasint,omitempty"` // the target; nil for all nodes

	Name     string            `cbor:"5,keyasint,omitempty"`
	Set      map[string]string `cbor:"6,keyasint,omitempty"` // values as in TOML; an empty one removes the remote setting
	Version  string            `cbor:"7,keyasint,omitempty"`
	Programs []Program         `cbor:"8,keyasint,omitempty"`
	Package  []byte            `cbor:"9,keyasint,omitempty"`  // ID of the package to run; nil to stop
	Nodes    [][]byte          `cbor:"10,keyasint,omitempty"` // the nodes that are to run it; nil for all
	Last     []byte            `cbor:"11,keyasint,omitempty"` // the node that goes last
	WatchS   uint32            `cbor:"12,keyasint,omitempty"`
	WithinS  uint32            `cbor:"13,keyasint,omitempty"`
	Sequence uint64            `cbor:"14,keyasint,omitempty"`
	Core     *Core             `cbor:"15,keyasint,omitempty"` // with Settings
	ReplyTo  []byte            `cbor:"16,keyasint,omitempty"` // with Ask: the node to encrypt the card to
	Deltas   []Delta           `cbor:"20,keyasint,omitempty"` // with Package
	// Others holds, with ConfirmPolicy, the versions of further groups that must have arrived.
	// Releases up to 4 ignore it.
	Others map[string]uint64 `cbor:"24,keyasint,omitempty"`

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

// A Program describes the binary for one architecture, and the encrypted blob that holds it.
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

// Seal returns what is needed to decrypt the blob.
func (p Program) Seal() fileseal.Seal {
	return fileseal.Seal{Blob: blob.Descriptor{Root: p.Root, Length: p.Length}, Key: p.Key, Size: uint64(p.Size), Stream: p.Stream, Packed: p.Packed}
}

// Tag returns the tag of the blob's bundle.
func (p Program) Tag() identity.Tag {
	sum := identity.MAC(p.Key, identity.LabelFleetTag)
	return identity.Tag(sum[:8])
}

// May reports whether the holder of c may give orders of kind k. A program can do everything
// that any role can, so updates need all roles.
func May(c identity.Certificate, k Kind) bool {
	if c.Class != identity.ClassAdmin || c.Board() { // a node's key is not protected by a password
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

// ReadOrder decodes an order, and verifies that an admin of the network with the role for it
// signed it. The caller checks dates and revocations.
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
	case !o.valid():
		return Order{}, fmt.Errorf("beyond a limit: %w", ErrMalformed)
	}
	o.Signer, o.Raw = c, raw
	return o, nil
}

// valid reports whether o has the fields that its kind needs, within the limits.
func (o Order) valid() bool {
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
		for _, p := range o.Files() {
			if p.Size <= 0 || p.Size > MaxProgram || p.Seal().Check() != nil {
				return false
			}
		}
		return !forOne && GoodVersion(o.Version) && len(o.Programs) > 0 && len(o.Programs) <= MaxPrograms && len(o.Deltas) <= MaxDeltas
	case Require, Approve, Waive:
		return !forOne
	case Word:
		return !forOne && len(o.Nodes) <= MaxNodes
	}
	return true
}

// GoodName reports whether s is a valid node name. The empty name is valid, and removes a name.
func GoodName(s string) bool {
	return len(s) <= MaxName && utf8.ValidString(s) && s == strings.TrimSpace(s) && !strings.ContainsFunc(s, func(r rune) bool { return !identity.IsGraphic(r) })
}

// ID returns the hash of the signed order.
func (o Order) ID() []byte {
	sum := identity.Hash(identity.LabelFleetOrder, o.Raw)
	return sum[:]
}

// Outranks reports whether o replaces other, an order of the same kind and node. All nodes
// reach the same result.
func (o Order) Outranks(other Order) bool {
	return o.Number > other.Number || o.Number == other.Number && bytes.Compare(o.Raw, other.Raw) > 0
}

// Program returns a package's program for an architecture.
func (o Order) Program(arch string) (Program, bool) {
	for _, p := range o.Programs {
		if p.Arch == arch {
			return p, true
		}
	}
	return Program{}, false
}

// Means reports whether a rollout order applies to a node.
func (o Order) Means(id identity.NodeID) bool {
	for _, n := range o.Nodes {
		if bytes.Equal(n, id[:]) {
			return true
		}
	}
	return len(o.Nodes) == 0
}
