package envelope

import (
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// An epoch (key period) of a group differs from that of a direct conversation in two ways: the
// signed operation that starts it names the group, and the keyring checks its members with
// Self.Group. The stored records of group epochs have their own prefix, because releases
// without groups would mistake them for direct epochs.

// A GroupFunc decides whether the issuer may start an epoch for a group, and whether all
// members belong to the group. The list of members excludes compliance readers, which only
// receive for the archive. The function returns ErrUnsupported for an unknown kind of group.
//
// The function is called once, after the epoch has been authenticated. If it returns an error,
// OpenEpoch returns that error and changes nothing. The function runs with the keyring locked
// and must not call the keyring.
type GroupFunc func(group identity.Conversation, issuer identity.UserID, members []identity.UserID) error

const groupPrefix = "group/"

// GroupConversation returns the conversation ID of a group. It cannot collide with that of a
// direct conversation: the group's Kind has at most 15 bytes, so the input of this hash is
// always shorter than the input for a direct conversation.
func GroupConversation(network identity.NetworkID, group identity.Conversation) ConversationID {
	h := identity.Hash(identity.LabelConversation, network[:], group.ID[:], []byte(group.Kind))
	return ConversationID(h[:16])
}

func groupBody(group identity.Conversation) []byte {
	return append(slices.Clone(group.ID[:]), group.Kind...)
}

func (o Op) ofGroup() bool { return o.Kind == OpGroup || o.Kind == OpLarge }

// group returns the group that an operation names, or zero for a direct conversation.
func (o Op) group() (g identity.Conversation, err error) {
	if !o.ofGroup() {
		return g, nil
	}
	if len(o.Body) <= len(g.ID) {
		return g, malformed("operation: no group")
	}
	g = identity.Conversation{Kind: identity.ConversationKind(o.Body[len(g.ID):]), ID: [16]byte(o.Body)}
	if !g.Kind.Valid() {
		return identity.Conversation{}, malformed("operation: no kind of group")
	}
	return g, nil
}

// readable reports whether this keyring supports an operation that starts an epoch.
func (s *Self) readable(o Op) bool {
	if !o.Border.IsZero() && (s.Border == nil || o.Kind == OpLarge) {
		return false
	}
	return o.Kind == OpDirect || o.ofGroup() && s.Group != nil
}

// named checks that an epoch's conversation ID is the one derived from its group
// or, for a direct conversation, from its members.
func (s *Self) named(e *epoch) error {
	group, err := e.op.group()
	if err != nil {
		return err
	}
	if group.IsZero() {
		if c, err := s.direct(e.op, e.roster); err != nil || c != e.op.Conversation {
			return forged("open epoch: not the conversation of its members")
		}
		return nil
	}
	if GroupConversation(s.realm(e.op), group) != e.op.Conversation {
		return forged("open epoch: not the conversation of its group")
	}
	return nil
}

// permitGroup asks Self.Group whether a group epoch's issuer and members are allowed.
func (s *Self) permitGroup(e *epoch) error {
	group, err := e.op.group()
	if err != nil || group.IsZero() {
		return err
	}
	if err := s.Group(group, e.roster[e.roster.slot(e.op.Issuer)].User, e.roster.users()); err != nil {
		return fmt.Errorf("envelope: open epoch of %v: %w", group, err)
	}
	return nil
}

// conversationOf returns the operation that starts a new epoch, with its kind and conversation set.
func (s *Self) conversationOf(r roster, opts EpochOptions) (op Op, err error) {
	group := opts.Group
	op.Border = opts.Border
	if group.Kind == identity.Direct {
		op.Kind = OpDirect
		op.Conversation, err = s.direct(op, r)
		return op, err
	}
	if s.Group == nil || !group.Kind.Valid() {
		return op, fmt.Errorf("a conversation of kind %v: %w", group.Kind, ErrUnsupported)
	}
	return Op{Kind: OpGroup, Conversation: GroupConversation(s.realm(op), group), Body: groupBody(group), Border: op.Border}, nil
}

// recordKey returns the key of an epoch's stored record.
func (e *epoch) recordKey() string {
	if e.op.ofGroup() {
		return groupPrefix + e.id.String()
	}
	return epochPrefix + e.id.String()
}
