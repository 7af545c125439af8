package rules

import (
	"fmt"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/mesh/lazyregexp"
	"outrider/offline/policy"
)

// previewChanges describes what will change for each user once all the given versions are in
// force. Only the first can make a group or change its members.
func (d Service) previewChanges(versions ...policy.Config) (out Foreseen, err error) {
	issued, err := d.loadIssued()
	if err != nil {
		return out, err
	}
	before := d.Rules.State()
	after := before
	for _, c := range versions {
		prev := policy.Base(d.versions(issued, c.Group))
		known := prev.Sequence > 0 && !prev.Withdrawn
		if known && prev.Pushed { // a version that was just pushed to the mesh may not be in force on this node yet
			before = stateWithGroup(before, c.Group, prev)
		}
		after = stateWith(after, c)
		out.New = out.New || !known && !c.Withdrawn && c.Group != policy.Default
	}
	c := versions[0]
	if out.New {
		out.Like = similarGroup(c.Group, d.groups(issued))
		out.add(fmt.Sprintf("group %s is new", c.Group))
	}
	changes := d.userChanges(before, after, c)
	var plain changesByText // one entry for a change, whichever groups cause it
	for _, what := range changes.order {
		out.Changes = append(out.Changes, what+": "+strings.Join(changes.names[what], ", "))
		for _, name := range changes.names[what] {
			plain.add(sourceGroup().ReplaceAllString(what, ""), name)
		}
	}
	for _, what := range plain.order {
		out.Sentences = append(out.Sentences, sentence(what, plain.names[what]))
	}
	for _, line := range d.commonChanges(before, after) {
		out.add(line)
	}
	return out, nil
}

// sourceGroup matches the end of a line of policy.Changes.
var sourceGroup = lazyregexp.New(` \(group [^ ]+\)$`)

// add records a change that is a whole clause.
func (f *Foreseen) add(clause string) {
	f.Changes = append(f.Changes, clause)
	if strings.HasPrefix(clause, "the ") || strings.HasPrefix(clause, "group ") { // a user's name keeps its spelling
		clause = strings.ToUpper(clause[:1]) + clause[1:]
	}
	f.Sentences = append(f.Sentences, clause+".")
}

// userChanges lists who enters or leaves c's group, and whose options differ between the states.
func (d Service) userChanges(before, after policy.State, c policy.Config) (changes changesByText) {
	var oldMembers []identity.UserID
	if i := slices.IndexFunc(before.Groups, func(g policy.Group) bool { return g.Group == c.Group }); i >= 0 {
		oldMembers = before.Groups[i].Members
	}
	for _, id := range d.everybody(oldMembers, c.Members) {
		name := d.nameOf(id)
		switch wasMember, isMember := slices.Contains(oldMembers, id), slices.Contains(c.Members, id); {
		case isMember && !wasMember:
			changes.add("into group "+c.Group, name)
		case wasMember && !isMember:
			changes.add("out of group "+c.Group, name)
			if before.Reach(id) == policy.AnyNode && slices.Contains(operatingGroups(before, id), c.Group) {
				changes.add("will still operate any node, until you run outrider node operator reset", name)
			}
		}
		for _, what := range policy.Changes(before, after, id) {
			changes.add(what, name)
		}
	}
	return changes
}

// changesByText groups users' names by the description of the change that affects them.
type changesByText struct {
	order []string
	names map[string][]string
}

func (s *changesByText) add(what, name string) {
	if s.names == nil {
		s.names = map[string][]string{}
	}
	if s.names[what] == nil {
		s.order = append(s.order, what)
	}
	s.names[what] = append(s.names[what], name)
}

// sentenceForms has a format for each beginning of a change's description. It takes the users'
// names and the rest of the description.
var sentenceForms = map[string]string{
	"into group ":          "%s will join the group %s.",
	"out of group ":        "%s will leave the group %s.",
	"gets the rule that ":  "For %s, %s.",
	"loses the rule that ": "For %s, this rule ends: %s.",
}

// sentence says that a change, as described by userChanges, affects one or more named users.
func sentence(change string, names []string) string {
	last := len(names) - 1
	who := names[last]
	if last > 0 {
		who = strings.Join(names[:last], ", ") + " and " + who
	}
	for start, form := range sentenceForms {
		if rest, ok := strings.CutPrefix(change, start); ok {
			return fmt.Sprintf(form, who, rest)
		}
	}
	return who + " " + change + "."
}
