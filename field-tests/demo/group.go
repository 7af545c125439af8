package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// group is the demo step for group chat. Three users form a group across the partitioned mesh.
// Carol is then removed while she is unreachable, and must not get later messages.
func group() step {
	return step{
		title:  "Group",
		result: "Carol was removed while offline, and could read no later text.",
		play:   playGroup,
	}
}

const (
	groupText   = "Patrol leaves at six."
	groupSecret = "New route: by the kiln."
)

func playGroup(ctx context.Context, s *scenario.Story) error {
	alice := s.Alpha.API
	if _, err := s.Bravo.API.Login(ctx, s.People[1], scenario.UserPassword); err != nil {
		return err
	}
	// Wait until the nodes know that Bob is no longer the archive user. Before that they would
	// not open a group that includes him.
	if err := s.Ferry(ctx, s.AlphaID, func() (bool, error) { return showsArchiveUser(ctx, s, s.Bravo, "") }); err != nil {
		return err
	}
	if err := s.Ferry(ctx, s.CharlieID, func() (bool, error) { return showsArchiveUser(ctx, s, s.Charlie, "") }); err != nil {
		return err
	}
	var g wire.Room
	err := alice.Do(ctx, "POST", "/v1/rooms", wire.NewRoom{RoomSettings: wire.RoomSettings{Title: new("Patrol")}, Group: true, Members: s.People[1:]}, &g)
	if err != nil {
		return err
	}
	s.Say("alpha", "group %s: %s", g.Title, membersOf(g))
	if err := sayInGroup(ctx, s, g, groupText, s.Bravo, s.Charlie); err != nil {
		return err
	}

	if err := s.Hears(ctx, s.AlphaID); err != nil {
		return err
	}
	if err := alice.Do(ctx, "POST", "/v1/rooms/"+g.In+"/remove", wire.RoomPeople{Members: s.People[2:]}, &g); err != nil {
		return err
	}
	s.Say("alpha", "%s is removed while Charlie hears nobody; in %s: %s", s.People[2], g.Title, membersOf(g))
	if err := sayInGroup(ctx, s, g, groupSecret, s.Bravo); err != nil {
		return err
	}
	if err := s.Meet(ctx, s.AlphaID, func() (bool, error) { return false, nil }); err != nil { // until Bravo has the removal for Carol
		return err
	}
	return checkRemoved(ctx, s, g)
}

func membersOf(g wire.Room) string {
	var names []string
	for _, m := range g.Members {
		names = append(names, m.Name)
	}
	return strings.Join(names, ", ")
}

// viewOf returns a group as a node's user sees it, and its texts.
func viewOf(ctx context.Context, b *scenario.Box, in string) (g wire.Room, texts []string, err error) {
	if err := b.API.Do(ctx, "GET", "/v1/rooms/"+in, nil, &g); err != nil {
		return g, nil, err
	}
	var page wire.MessagePage
	err = b.API.Do(ctx, "GET", "/v1/conversations/"+g.Conversation+"/messages", nil, &page)
	for _, m := range page.Messages {
		texts = append(texts, m.Words())
	}
	return g, texts, err
}

// sayInGroup sends a text from Alice to the group, and relays it through Bravo until all
// readers have it.
func sayInGroup(ctx context.Context, s *scenario.Story, g wire.Room, text string, readers ...*scenario.Box) error {
	if err := s.Alpha.API.Do(ctx, "POST", "/v1/messages", wire.NewText{Draft: wire.Draft{In: g.In}, Text: text}, nil); err != nil {
		return err
	}
	s.Count(scenario.Tally{Sent: 1})
	side := s.AlphaID
	for _, b := range readers {
		err := s.Ferry(ctx, side, func() (bool, error) {
			_, texts, err := viewOf(ctx, b, g.In)
			return slices.Contains(texts, text), err
		})
		if err != nil {
			return err
		}
		s.Say(b.Name, "in %s: %q", g.Title, text)
		side = s.CharlieID
	}
	s.Count(scenario.Tally{Delivered: 1, Equal: 1})
	return nil
}

// checkRemoved relays the removal to Carol, along with all of the group's messages that Bravo
// holds. It checks that she can read only the earlier text.
func checkRemoved(ctx context.Context, s *scenario.Story, g wire.Room) error {
	var texts []string
	err := s.Ferry(ctx, s.CharlieID, func() (bool, error) {
		seen, all, err := viewOf(ctx, s.Charlie, g.In)
		texts = all
		return err == nil && seen.Role == "outside", err
	})
	if err != nil {
		return err
	}
	if !slices.Equal(texts, []string{groupText}) {
		return fmt.Errorf("%s was removed, and has %q", s.People[2], texts)
	}
	s.Say("charlie", "%s is not in %s any more, and has only what was written before: %q", s.People[2], g.Title, texts[0])
	return nil
}
