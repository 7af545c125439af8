package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	archive "outrider/offline/compliance"
)

// compliance is the demo step for the compliance archive. The admin makes Bob the archive user,
// who receives a copy of all messages. Alice sends three messages to Carol, Bob's copies are
// written to a directory, and archiving is then switched off.
func compliance() step {
	return step{
		title:  "Archive",
		result: "An archive, visible to the users, recorded three messages.",
		play:   playCompliance,
	}
}

const archivedText = "For the record: fuel at grid 4512"

func playCompliance(ctx context.Context, s *scenario.Story) error {
	bob, err := userID(ctx, s, s.People[1])
	if err != nil {
		return err
	}
	if err := setArchiveUser(ctx, s, bob); err != nil {
		return err
	}
	if err := sendArchivedMessages(ctx, s, bob); err != nil {
		return err
	}
	if err := writeArchive(ctx, s); err != nil {
		return err
	}
	return setArchiveUser(ctx, s, "")
}

func userID(ctx context.Context, s *scenario.Story, name string) (string, error) {
	users, err := s.Alpha.API.Users(ctx)
	for _, u := range users {
		if u.Name == name {
			return u.ID, nil
		}
	}
	return "", fmt.Errorf("alpha does not know %s: %w", name, err)
}

// setArchiveUser pushes a policy that names reader as the archive user, or none if reader is
// empty. It waits until Alpha shows the change; Charlie learns of it at its next contact.
func setArchiveUser(ctx context.Context, s *scenario.Story, reader string) error {
	who := reader
	if who == "" {
		who = "none"
	}
	if _, err := s.Alpha.CLI(ctx, scenario.AdminPassword+"\n", "config", "push", "default", "--compliance", who, "--admin-password-file", "-"); err != nil {
		return err
	}
	return awaitArchiveUser(ctx, s, s.Alpha, reader)
}

// awaitArchiveUser waits until node b shows reader as the archive user.
func awaitArchiveUser(ctx context.Context, s *scenario.Story, b *scenario.Box, reader string) error {
	return scenario.Poll(ctx, "who archives, at "+b.Name, func() (bool, error) { return showsArchiveUser(ctx, s, b, reader) })
}

// showsArchiveUser reports whether node b shows want as the only archive user, or none if want
// is empty. If so, it prints that.
func showsArchiveUser(ctx context.Context, s *scenario.Story, b *scenario.Box, want string) (bool, error) {
	var v wire.Archive
	if err := b.API.Do(ctx, "GET", "/v1/archive", nil, &v); err != nil {
		return false, err
	}
	switch {
	case want == "" && len(v.Readers) == 0:
		s.Say(b.Name, "nobody archives any more")
	case want != "" && len(v.Readers) == 1 && v.Readers[0].User.ID == want && v.Readers[0].HasKeys:
		s.Say(b.Name, "archived by %s", v.Readers[0].User.Name)
	default:
		return false, nil
	}
	return true, nil
}

// sendArchivedMessages sends a text, a file and a position from Alice to Carol, and relays them
// until they are delivered.
func sendArchivedMessages(ctx context.Context, s *scenario.Story, bob string) error {
	carol, api := s.People[2], s.Alpha.API
	s.Count(scenario.Tally{Sent: 3})
	text, err := api.Send(ctx, carol, archivedText)
	if err != nil {
		return err
	}
	content := bytes.Repeat([]byte("blue route "), 300)
	file, err := api.SendFile(ctx, carol, "route-blue.txt", bytes.NewReader(content))
	if err != nil {
		return err
	}
	place, err := api.SendLocation(ctx, carol, 46.94809, 7.44744, "")
	if err != nil {
		return err
	}
	all := func(b *scenario.Box, reached func(state string) bool) func() (bool, error) {
		return func() (bool, error) {
			for _, id := range []string{text.ID, file.ID, place.ID} {
				if m, err := b.API.Message(ctx, id); err != nil || !reached(m.State) {
					return false, err
				}
			}
			return true, nil
		}
	}
	if err := s.Meet(ctx, s.AlphaID, all(s.Alpha, func(st string) bool { return st != "queued" && st != "waiting-for-keys" })); err != nil {
		return err
	}
	if err := s.Ferry(ctx, s.CharlieID, func() (bool, error) { return carolHasAll(ctx, s) }); err != nil {
		return err
	}
	if err := awaitArchiveUser(ctx, s, s.Charlie, bob); err != nil {
		return err
	}
	if err := s.Ferry(ctx, s.AlphaID, all(s.Alpha, func(st string) bool { return st == "delivered" })); err != nil {
		return err
	}
	s.Count(scenario.Tally{Delivered: 3})
	return compareAtCarol(ctx, s, content)
}

// carolHasAll reports whether Carol has all three messages, including the whole file.
func carolHasAll(ctx context.Context, s *scenario.Story) (bool, error) {
	inbox, err := s.Charlie.API.Inbox(ctx)
	n := 0
	for _, m := range inbox {
		switch {
		case m.Words() == archivedText, m.Location != nil && scenario.Near(m.Location.Lat, 46.94809), m.File != nil && m.File.Name == "route-blue.txt" && m.File.Complete:
			n++
		}
	}
	return n == 3, err
}

// compareAtCarol counts those of Carol's three messages that equal what was sent.
func compareAtCarol(ctx context.Context, s *scenario.Story, content []byte) error {
	inbox, err := s.Charlie.API.Inbox(ctx)
	if err != nil {
		return err
	}
	for _, m := range inbox {
		var got bytes.Buffer
		switch {
		case m.Words() == archivedText, m.Location != nil && scenario.Near(m.Location.Lat, 46.94809) && scenario.Near(m.Location.Lon, 7.44744):
			s.Count(scenario.Tally{Equal: 1})
		case m.File != nil && m.File.Name == "route-blue.txt":
			if err := s.Charlie.API.File(ctx, m.ID, &got); err != nil {
				return err
			}
			if bytes.Equal(got.Bytes(), content) {
				s.Count(scenario.Tally{Equal: 1})
			}
		}
	}
	return nil
}

// writeArchive runs the archiver on Bravo until it has written three records, prints them, and
// verifies the archive.
func writeArchive(ctx context.Context, s *scenario.Story) error {
	out := filepath.Join(filepath.Dir(s.Alpha.Dir), "archive")
	if err := os.Mkdir(out, 0o700); err != nil {
		return err
	}
	err := scenario.Poll(ctx, "the records", func() (bool, error) {
		_, err := s.Bravo.CLI(ctx, scenario.UserPassword+"\n", "compliance", "run", s.People[1], "--out", out, "--password-file", "-", "--once")
		b, rerr := os.ReadFile(filepath.Join(out, "receivedMessages.log"))
		return err == nil && rerr == nil && bytes.Count(b, []byte("\n")) >= 3, err
	})
	if err != nil {
		return err
	}
	b, err := os.ReadFile(filepath.Join(out, "receivedMessages.log"))
	if err != nil {
		return err
	}
	for line := range bytes.Lines(b) {
		r, err := archive.Parse(bytes.TrimSpace(line))
		if err != nil {
			return err
		}
		s.Say("bravo", "archived: record %d, type %d, from %s to %s", r.Outrider.N, r.MsgType, r.Sender, r.Receiver)
	}
	verdict, err := s.Bravo.CLI(ctx, "", "--json", "compliance", "verify", out)
	if err != nil {
		return err
	}
	var v struct {
		Sound  bool
		Report struct{ Records int }
	}
	if err := json.Unmarshal([]byte(verdict), &v); err != nil || !v.Sound {
		return fmt.Errorf("the archive is not sound: %s", strings.TrimSpace(verdict))
	}
	s.Say("bravo", "verified: %d records, each standing on the one before", v.Report.Records)
	return nil
}
