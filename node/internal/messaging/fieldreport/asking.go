package fieldreport

import (
	"slices"
	"strings"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/typed"
)

// mustActLabel begins the line in which a report's sender names those who must act.
const mustActLabel = "Must act"

const maxNamed = 16

var bareCommas = strings.NewReplacer(" , ", ",", ", ", ",", " ,", ",")

// IsUrgent reports whether a report asks everybody, if nobody is named.
func IsUrgent(form string, p bundle.Precedence) bool {
	return form == medevac.Name || p >= bundle.Immediate
}

// MustAct returns the names that a report's sender has given, with commas between them.
func MustAct(r *wire.Report) string { return valueOf(r, mustActLabel) }

// Named returns those people whose names are in a list with commas. A name may have a comma itself.
func Named(list string, people []chat.Person) (out []chat.Person) {
	key := func(names string) string {
		return "," + bareCommas.Replace(typed.NameKey(names)) + ","
	}
	listKey := key(list)
	for _, p := range people {
		if p.Name != "" && strings.Contains(listKey, key(p.Name)) {
			out = append(out, p)
		}
	}
	return out
}

// namesRecipient reports whether a list of names includes a recipient, or may.
func namesRecipient(r *httpd.Request, to identity.Conversation, list string) bool {
	if list == "" {
		return false
	}
	recipients, err := recipientsOf(r, to)
	return err != nil || len(Named(list, recipients)) > 0
}

// mustActLine returns the line that names people, with the line break before it, or "" for none.
// Each must be a recipient.
func mustActLine(r *httpd.Request, to identity.Conversation, namesOrIDs []string) (string, error) {
	if len(namesOrIDs) == 0 {
		return "", nil
	}
	if len(namesOrIDs) > maxNamed {
		return "", invalid("ask at most %d people", maxNamed)
	}
	recipients, err := recipientsOf(r, to)
	if err != nil {
		return "", err
	}
	var names []string
	for _, who := range namesOrIDs {
		id, err := r.Session.Resolve(r.Context(), who)
		if err != nil {
			return "", err
		}
		i := slices.IndexFunc(recipients, func(p chat.Person) bool { return p.ID == id && !p.Self })
		if i < 0 {
			return "", invalid("ask only recipients of the report; nothing was sent")
		}
		names = append(names, oneLine(recipients[i].Name))
	}
	slices.Sort(names)
	return "\n" + mustActLabel + ": " + strings.Join(slices.Compact(names), ", "), nil
}

func recipientsOf(r *httpd.Request, to identity.Conversation) (people []chat.Person, err error) {
	if to.Kind == identity.Direct {
		people, err = r.Session.People(r.Context())
		return slices.DeleteFunc(people, func(p chat.Person) bool { return p.ID != to.User() }), err
	}
	room, err := r.Session.Room(r.Context(), to)
	for _, m := range room.Members {
		people = append(people, m.Person)
	}
	return people, err
}
