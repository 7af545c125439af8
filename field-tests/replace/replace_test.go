// Package replace tests replacing a lost machine, with the real program.
package replace

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
)

func TestMain(m *testing.M) { scenario.Main(m) }

type story struct {
	t *testing.T
	*scenario.Rig
}

func (s *story) send(b *scenario.Box, to, text string) {
	s.t.Helper()
	ctx := s.Step()
	s.Must(scenario.Poll(ctx, "sending to "+to, func() (bool, error) {
		_, err := b.API.Send(ctx, to, text)
		return err == nil, err
	}))
}

// has waits until a board's user has received all of the texts, each once, from
// the user of another board.
func (s *story) has(b, from *scenario.Box, want ...string) {
	s.t.Helper()
	ctx := s.Step()
	slices.Sort(want)
	var got []string
	err := scenario.Poll(ctx, fmt.Sprintf("%s to have %q", b.Name, want), func() (bool, error) {
		ms, err := b.API.Inbox(ctx)
		if err != nil {
			return false, err
		}
		got = nil
		for _, m := range ms {
			if !m.Outgoing {
				got = append(got, m.Words())
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want), nil
	})
	if err != nil {
		s.t.Fatalf("%v; it has %q\n%s", err, got, s.why(from))
	}
}

// why is what a board says of each message that its user has sent.
func (s *story) why(b *scenario.Box) string {
	ctx := s.Step()
	ms, err := b.API.Inbox(ctx)
	if err != nil {
		return err.Error()
	}
	var out strings.Builder
	for _, m := range ms {
		if !m.Outgoing {
			continue
		}
		var why struct {
			Summary string
			Facts   []string
		}
		if err := b.API.Do(ctx, "GET", "/v1/messages/"+m.ID+"/why", nil, &why); err != nil {
			why.Summary = err.Error()
		}
		fmt.Fprintf(&out, "%s on %q: %s %s\n", b.Name, m.Words(), why.Summary, strings.Join(why.Facts, " "))
	}
	return out.String()
}

func TestBoardIsReplaced(t *testing.T) {
	s := &story{t, scenario.NewRig(t)}
	alice := s.Blank("alice", scenario.Binary(t), "127.0.0.1")
	bob := s.Blank("bob", scenario.Binary(t), "127.0.0.2")
	for _, b := range []*scenario.Box{alice, bob} {
		_, err := b.Init(s.Step())
		s.Must(err)
		s.Must(b.Configure("lan", "\n[store]\nfree_floor_mb = 16\n"))
	}
	s.Must(alice.CreateNetwork(s.Step(), "eagle"))
	s.Must(alice.HostUser(s.Step(), "alice"))
	inv, err := alice.Invite(s.Step(), "bob", alice.GossipAddr())
	s.Must(err)
	s.Must(bob.Join(s.Step(), inv))
	s.Start(alice, "alice")
	s.Start(bob, "bob")
	s.send(alice, "bob", "before the backup")
	s.has(bob, alice, "before the backup")

	file := filepath.Join(s.Dir, "bob.backup")
	_, err = bob.CLI(s.Step(), "backup password\n", "backup", file, "--password-file", "-", "--check")
	s.Must(err)
	s.send(alice, "bob", "after the backup")
	s.has(bob, alice, "before the backup", "after the backup")
	bob.Kill()
	s.send(alice, "bob", "while there was no board")

	second := s.Blank("second", scenario.Binary(t), "127.0.0.3")
	_, err = second.CLI(s.Step(), "backup password\n", "restore", file, "--password-file", "-")
	s.Must(err)
	s.Must(second.Configure("lan", "\n[store]\nfree_floor_mb = 16\n"))
	s.Start(second, "bob")
	s.has(second, alice, "before the backup", "after the backup", "while there was no board")
	s.send(second, "alice", "I am back")
	s.has(alice, second, "I am back")

	s.send(alice, "bob", "to the new board")
	s.has(second, alice, "before the backup", "after the backup", "while there was no board", "to the new board")
}
