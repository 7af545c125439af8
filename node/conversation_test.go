package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/chat"
)

// A trio is a kind of conversation for tests: everybody who is named is in it.
type trio []identity.UserID

func (trio) Name(identity.Conversation) string                 { return "The three" }
func (g trio) Members(identity.Conversation) []identity.UserID { return g }

// A speaker is a user at the API of a node.
type speaker struct {
	*running
	name string
}

func (s speaker) heard(in string) (out []string, err error) {
	var convs struct {
		Conversations []struct {
			ID, Kind, In string
			With         struct{ ID, Name string }
		}
	}
	if err := s.do("GET", "/v1/conversations", nil, &convs); err != nil {
		return nil, err
	}
	for _, c := range convs.Conversations {
		if c.In != in || c.Kind != "trio" || c.With.ID != "" || c.With.Name != "The three" {
			return nil, fmt.Errorf("a conversation %+v", c)
		}
		var page struct{ Messages []struct{ Text, In string } }
		if err := s.do("GET", "/v1/conversations/"+c.ID+"/messages", nil, &page); err != nil {
			return nil, err
		}
		for _, m := range page.Messages {
			out = append(out, m.Text)
		}
	}
	return out, nil
}

// What one of three people writes goes from the API of one node to rows of all
// three on two nodes, and the answer of any comes back to all. A node that does
// not know the kind says so.
func TestConversationOfThreeByTheAPI(t *testing.T) {
	t.Parallel()
	adminHome, alice, link := founded(t)
	carol, err := admin.Of(adminHome).HostUser(t.Context(), admin.UserRequest{Name: "Carol", AdminPassword: []byte(adminPassword)}, []byte(alicePassword))
	if err != nil {
		t.Fatal(err)
	}
	ca, cb := onLoopback(t), onLoopback(t)
	cb.Gossip.Seeds = []string{ca.Gossip.Listen}
	joined := newHome(t)
	if _, _, err := joined.Join(t.Context(), joinRequest(link), today()); err != nil {
		t.Fatal(err)
	}
	know := func(n *Node) {
		n.around.Groups = map[identity.ConversationKind]chat.Group{"trio": trio{alice, link.User, carol}}
	}
	a, b := speaker{upWith(t, adminHome, ca, know), "Alice"}, speaker{upWith(t, joined, cb, know), "Bob"}
	r := *a.running
	c := speaker{&r, "Carol"}
	a.login(alice, alicePassword)
	b.login(link.User, bobPassword)
	c.login(carol, alicePassword)

	in := identity.Conversation{Kind: "trio", ID: [16]byte{3}}.String()
	var m struct{ ID string }
	for who, words := range map[speaker]string{a: "where are we", b: "at the ford"} {
		if err := who.do("POST", "/v1/messages", map[string]string{"in": in, "text": words}, &m); err != nil {
			t.Fatal(err)
		}
	}
	for _, who := range []speaker{a, b, c} {
		wait.NoError(t, who.name+" to hear both", func() error {
			got, err := who.heard(in)
			slices.Sort(got)
			if err == nil && !slices.Equal(got, []string{"at the ford", "where are we"}) {
				err = fmt.Errorf("%s has %q", who.name, got)
			}
			return err
		})
	}
	for _, wrong := range []struct {
		body map[string]string
		want string
	}{
		{map[string]string{"in": "squad:" + alice.String(), "text": "x"}, "unknown_kind"},
		{map[string]string{"in": in, "to": alice.String(), "text": "x"}, "leave one of them out"},
		{map[string]string{"in": alice.String(), "text": "x"}, "KIND:ID"},
	} {
		if err := a.do("POST", "/v1/messages", wrong.body, new(any)); err == nil || !strings.Contains(err.Error(), wrong.want) {
			t.Errorf("%v: %v", wrong.body, err)
		}
	}
	if err := errors.Join(a.down(), b.down()); err != nil {
		t.Error(err)
	}
}
