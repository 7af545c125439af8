package rules

import (
	"fmt"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/policy"
)

var errReaderRole = &chat.Plain{Text: "only an admin with all roles may name, change or remove the archive user; outrider admin list shows who may", Is: chat.ErrRole}

// fillReader sets the requested archive user, and pins that user's current key. A pinned key
// changes only when the user is named again.
func (d Service) fillReader(c *policy.Config, who *string) (err error) {
	if who != nil {
		id := identity.UserID{}
		if *who != "" {
			if id, err = d.findUser(*who); err != nil {
				return err
			}
		}
		if id != c.Compliance {
			c.Compliance, c.ReaderKey = id, identity.PublicKey{}
		}
	}
	if u, ok := d.Roster.User(c.Compliance); ok && !u.Frozen && (who != nil || !c.Pinned()) {
		c.ReaderKey = u.Key
	}
	return nil
}

// preserveReader refuses a limited admin's change of the archive user, which nodes would
// ignore. Otherwise it copies the current archive user into c, for nodes of releases 1 and 2.
func (d Service) preserveReader(c *policy.Config, q NewConfig) error {
	var current policy.Group
	groups := d.Rules.State().Groups
	if i := slices.IndexFunc(groups, func(g policy.Group) bool { return g.Group == c.Group }); i >= 0 {
		current = groups[i]
	}
	if (q.Compliance != nil || q.Withdraw || q.Back != nil) && c.Compliance != current.Compliance || q.Compliance != nil && c.ReaderKey != current.ReaderKey {
		return errReaderRole
	}
	c.Compliance, c.ReaderKey = current.Compliance, current.ReaderKey
	return nil
}

// keyChanges describes which archive users' keys are newly pinned, or cannot be pinned.
func (d Service) keyChanges(before, after policy.State) (lines []string) {
	for _, g := range after.Groups {
		i := slices.IndexFunc(before.Groups, func(o policy.Group) bool { return o.Group == g.Group && o.Compliance == g.Compliance })
		switch {
		case g.Compliance.IsZero():
		case i < 0 && !g.Pinned():
			lines = append(lines, fmt.Sprintf("the key of %s is not pinned: an admin with all roles should name the archive user again once the key has arrived", d.nameOf(g.Compliance)))
		case i >= 0 && g.Pinned() && g.ReaderKey != before.Groups[i].ReaderKey:
			lines = append(lines, fmt.Sprintf("the archive goes to the key %s of %s", chat.Fingerprint(g.Compliance, g.ReaderKey), d.nameOf(g.Compliance)))
		}
	}
	return lines
}
