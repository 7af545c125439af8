package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"outrider/mesh/identity"
)

const maxTAKGateways = 4

// gatewayUsers is the field for a sorted, comma-separated list of user ids. It stores None as "".
func gatewayUsers(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		if text == None {
			return "", nil
		}
		var ids []string
		for word := range strings.SplitSeq(text, ",") {
			id, err := identity.ParseUserID(strings.TrimSpace(word))
			if err != nil || len(ids) == maxTAKGateways {
				return "", fmt.Errorf("give 1 to %d users, with commas, or none", maxTAKGateways)
			}
			ids = append(ids, id.String())
		}
		return strings.Join(titles(ids), ","), nil
	}
	return fieldOf(Text, at, orNone, parse, intersectLists)
}

// consent is the field for On or Off, which is stored as "" while nobody has decided. Only On allows
// anything, and Off is the strictest.
func consent(at func(*Config) *string) field {
	const unset = "unset"
	parse := func(text string) (string, error) {
		if text != On && text != Off && text != unset {
			return "", errors.New("use on, off or unset")
		}
		return strings.TrimPrefix(text, unset), nil
	}
	stricter := func(a, b string) string {
		if a == Off || b == On {
			return a
		}
		return b
	}
	return fieldOf(Text, at, func(v string) string { return cmp.Or(v, unset) }, parse, stricter)
}

// allowsTAKGateways reports whether the option tak-gateway applies to a user. A full admin must
// have named the user as a member of each of their groups, which excludes the group "default".
func (s State) allowsTAKGateways(user identity.UserID) bool {
	return !s.Lost && !slices.ContainsFunc(s.groupsOf(user), func(g *Group) bool {
		return g.Unverified || !slices.Contains(g.approved, user) || slices.Contains(g.Disputed, user)
	})
}
