package cli

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/offline/typed"
)

func (c *Client) People(ctx context.Context) ([]wire.User, error) {
	var out wire.Users
	_, err := c.Call(ctx, http.MethodGet, "/v1/users", nil, &out)
	return out.Users, err
}

// KeyNotes says whose key is another one than before, among those who matter. It
// says nothing when the node cannot tell: that is no reason to fail.
func (a *App) KeyNotes(ctx context.Context, c *Client, matters func(wire.User) bool) {
	list, err := c.People(ctx)
	if err != nil {
		return
	}
	for _, p := range list {
		if matters(p) {
			a.KeyNote(p)
		}
	}
}

func (a *App) KeyNote(p wire.User) {
	if p.KeyChanged {
		a.Printf("%s's key has changed: they lost a password or node, or someone is impersonating them\n", Clean(p.Label()))
		a.Next("outrider user key %s", NameFor(p))
	}
}

// NameFor is how a person is named in a command.
func NameFor(p wire.User) string {
	if p.Name == "" || strings.ContainsFunc(p.Name, func(r rune) bool {
		return !printable(r) || strings.ContainsRune(" '\"\\$`", r)
	}) || strings.HasPrefix(p.Name, "-") {
		return p.ID
	}
	return p.Name
}

// PickUser finds a person by identifier or name.
func PickUser(list []wire.User, who string) (wire.User, error) {
	if at := slices.IndexFunc(list, func(p wire.User) bool { return p.ID == who }); at >= 0 {
		return list[at], nil
	}
	found := typed.Named(list, func(p wire.User) string { return p.Name }, who)
	switch len(found) {
	case 0:
		return wire.User{}, &Failure{Exit: ExitMissing, Code: "not_found", Message: fmt.Sprintf("no known user is called %q", Shorten(who)), Next: "outrider user list"}
	case 1:
		return found[0], nil
	}
	return wire.User{}, Namesakes(found, who)
}

// Namesakes says which people a name can mean.
func Namesakes(found []wire.User, who string) error {
	var ids []string
	for _, p := range found {
		ids = append(ids, p.ID+" for "+p.Name)
	}
	return &Failure{Exit: ExitConflict, Code: "ambiguous", Message: fmt.Sprintf("%d people are called %q", len(found), Shorten(who)),
		Hint: "use the id: " + strings.Join(ids, ", "), Next: "outrider user list"}
}

// Recipient tells a person, by name or identifier, from a conversation, KIND:ID or
// room:TITLE.
func Recipient(word string) (to, in string) {
	_, titled := wire.RoomTitle(word)
	if _, err := identity.ParseConversation(word); err == nil || titled {
		return "", word
	}
	return word, ""
}
