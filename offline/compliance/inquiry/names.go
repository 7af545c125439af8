package inquiry

import (
	"slices"
	"strings"

	"outrider/offline/compliance"
)

// Unknown returns the users and conversations of q that the archive has never heard of. Such a name
// is mistyped, and an empty result for it would mislead.
func (c *Cast) Unknown(o compliance.Options, q Query) (names []string, err error) {
	var doubtful []Query // the audit log lacks them, but it may begin after the messages
	for _, who := range q.People {
		if !c.knowsPerson(who) {
			doubtful = append(doubtful, Query{People: []string{who}})
		}
	}
	for _, name := range q.Conversations {
		a, b, _ := strings.Cut(name, "+")
		direct := c.knowsPerson(strings.TrimSpace(a)) && c.knowsPerson(strings.TrimSpace(b))
		if !direct && len(c.roomsCalled(name)) == 0 {
			doubtful = append(doubtful, Query{Conversations: []string{name}})
		}
	}
	for _, one := range doubtful {
		found := false
		if _, err := c.Search(o, one, 1, func([]byte, *compliance.Record) error { found = true; return nil }); err != nil {
			return nil, err
		}
		if !found {
			names = slices.Concat(names, one.People, one.Conversations)
		}
	}
	return names, nil
}

func (c *Cast) knowsPerson(who string) bool {
	return slices.ContainsFunc(c.people, func(p compliance.Person) bool { return matchesPerson(p, who) })
}
