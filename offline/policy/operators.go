package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"outrider/mesh/identity"
)

// OperatorList is the scope under which full admins sign who may operate nodes from the web app.
// It is no security group. Every version is marked as withdrawn, so releases 1 to 4 forward it
// and apply nothing of it.
const OperatorList = "list-of-node-operators"

// maxOperators keeps the list within the size of one signed policy.
const maxOperators = 1024

// A Reach says which nodes a user may operate. Of two values, the lower is the stricter.
type Reach uint8

// The reaches. Any other value comes from a later release, and counts as NoNode.
const (
	NoNode      Reach = 1 // none, whatever an invitation or a security group grants
	InvitedNode Reach = 2 // what invitations and security groups grant; the same as not being listed
	AnyNode     Reach = 3 // every node on which the user has an account
)

// An Operator is the newest decision about one user in the [OperatorList].
type Operator struct {
	_     struct{} `cbor:",toarray"`
	User  identity.UserID
	Reach Reach
	// Number orders the decisions about a user. It is above that of the decision that it replaces,
	// and depends on no clock.
	Number uint64
}

// outranks reports whether o replaces another decision about the same user.
func (o Operator) outranks(other Operator) bool {
	return cmp.Or(cmp.Compare(o.Number, other.Number), cmp.Compare(other.Reach, o.Reach)) > 0
}

// mergeOperators returns each user's newest decision in the versions of full admins, sorted by user.
func mergeOperators(versions []Version) []Operator {
	newest := map[identity.UserID]Operator{}
	for _, v := range versions {
		if v.Limited {
			continue
		}
		for _, o := range v.Operators {
			if old, listed := newest[o.User]; !listed || o.outranks(old) {
				newest[o.User] = o
			}
		}
	}
	return slices.SortedFunc(maps.Values(newest), func(a, b Operator) int { return a.User.Compare(b.User) })
}

func findOperator(list []Operator, user identity.UserID) (at int, listed bool) {
	return slices.BinarySearchFunc(list, user, func(o Operator, user identity.UserID) int { return o.User.Compare(user) })
}

// removalStep is how far NoNode raises a user's number; any other reach raises it by 1. A removal
// therefore outranks a whole series of grants that another admin made without knowing of it.
const removalStep = 1 << 16

// SetReach records a decision in a version of the [OperatorList].
func (c *Config) SetReach(user identity.UserID, reach Reach) {
	list := slices.Clone(c.Operators)
	at, listed := findOperator(list, user)
	if !listed {
		list = slices.Insert(list, at, Operator{User: user})
	}
	step := uint64(1)
	if reach == NoNode {
		step = removalStep
	}
	old := list[at].Number
	list[at].Reach = reach
	list[at].Number = max(old, old+step) // the sum overflows only after a forged number
	c.Operators = list
}

func (c Config) checkOperators() error {
	switch {
	case len(c.Operators) == 0:
		return nil
	case c.Group != OperatorList || !c.Withdrawn || !c.Pushed:
		return fmt.Errorf("operators in the policy of a group: %w", ErrMalformed)
	case len(c.Operators) > maxOperators:
		return fmt.Errorf("the list of operators names at most %d people: %w", maxOperators, ErrMalformed)
	}
	for i := 1; i < len(c.Operators); i++ {
		if c.Operators[i-1].User.Compare(c.Operators[i].User) >= 0 {
			return fmt.Errorf("operators out of order: %w", ErrMalformed)
		}
	}
	return nil
}

// Reach returns what the [OperatorList] says about a user.
func (s State) Reach(user identity.UserID) Reach {
	if at, listed := findOperator(s.Operators, user); listed {
		return s.Operators[at].Reach
	}
	return InvitedNode
}

// MayOperate reports whether a user may operate this node from the web app. Membership of a group
// with the option may-operate counts as for [State.MayErase].
func (s State) MayOperate(user identity.UserID) bool {
	switch reach := s.Reach(user); {
	case s.Lost || user.IsZero():
		return false
	case reach == InvitedNode:
		return user == s.InvitedOperator || s.grants(user, func(sw *Switches) bool { return sw.MayOperate })
	default:
		return reach == AnyNode
	}
}
