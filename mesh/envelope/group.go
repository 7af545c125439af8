package envelope

import (
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// An epoch of a group differs from one of a direct conversation in two points:
// its operation names the group, and the keyring asks Self.Group who belongs to
// it. Its records have a prefix of their own, because versions that know no
// groups would take it for a direct one.

// GroupFunc says whether the issuer of an epoch may start it for a group, and
// whether all its members belong to the group. Compliance readers are not among
// them. An ErrUnsupported stands for a kind of group that is not known here.
// It is asked once, of an epoch that is authentic; the error is OpenEpoch's, and
// nothing has changed then. It is called with the keyring locked and must not call
// back.
type GroupFunc func(group identity.Conversation, issuer identity.UserID, members []identity.UserID) error

const groupPrefix = "group/"

// GroupConversation is the conversation of a group. No direct conversation has
// the same: a kind has at most 15 bytes, so the input is shorter.
func GroupConversation(network identity.NetworkID, group identity.Conversation) ConversationID {
	h := identity.Hash(identity.LabelConversation, network[:], group.ID[:], []byte(group.Kind))
	return ConversationID(h[:16])
}

func groupBody(group identity.Conversation) []byte {
	return append(slices.Clone(group.ID[:]), group.Kind...)
}

func (o Op) ofGroup() bool { return o.Kind == OpGroup || o.Kind == OpLarge }

// group reads the group that an operation names; zero for a direct one.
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

// readable tells whether this keyring knows what to do with an operation that
// starts an epoch.
func (s *Self) readable(o Op) bool {
	if !o.Border.IsZero() && (s.Border == nil || o.Kind == OpLarge) {
		return false
	}
	return o.Kind == OpDirect || o.ofGroup() && s.Group != nil
}

// named checks that an epoch names the conversation that it belongs to: that of
// its group, or of its members.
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

// permitGroup asks whether an epoch of a group is for its members, by one of them.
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

// conversationOf names the conversation of a new epoch in its operation.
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

// recordKey is the name of an epoch's record.
func (e *epoch) recordKey() string {
	if e.op.ofGroup() {
		return groupPrefix + e.id.String()
	}
	return epochPrefix + e.id.String()
}
