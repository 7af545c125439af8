package federation

import (
	"bytes"
	"crypto/rand"
	"net"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// Alice and carol are on the gateways, bob and erin one hop behind them.
func TestN01GatewaysSurviveKillsAndCloseTheirPorts(t *testing.T) {
	t.Parallel()
	scenario.Binary(t)
	s := newStage(t, scenario.NewRig(t))
	eagle, hawk := s.network("eagle", "alice", "bob"), s.network("hawk", "carol", "erin")
	alice, bob, carol, erin := eagle[0], eagle[1], hawk[0], hawk[1]
	s.admin(carol, "config", "push", "recce", "--new", "--member", "erin")
	s.agree(alice, carol, "default", "recce", "3d")
	s.finds(bob, "erin@hawk")
	s.finds(erin, "bob@eagle")
	s.say(bob, erin, "erin@hawk", "We hold the northern ford.")

	t.Log("a file and a text wait for a gateway that was killed")
	carol.Kill()
	file := make([]byte, 3<<20)
	rand.Read(file)
	sent, err := bob.API.SendFile(s.ctx, "erin@hawk", "overlay.kmz", bytes.NewReader(file))
	s.Must(err)
	m, err := bob.API.Send(s.ctx, "erin@hawk", "While your border was down.")
	s.Must(err)
	s.Await("bob's gateway to take it", func() (bool, error) {
		now, err := bob.API.Message(s.ctx, m.ID)
		if now.State == "at-node" {
			t.Fatal("the gateway's receipt counts as one from erin's node")
		}
		return now.State == "carried", err
	})
	alice.Kill()
	s.up(alice)
	s.up(carol)
	s.delivered(bob, m, nil)
	s.delivered(bob, sent, nil)
	s.Await("the file", func() (bool, error) {
		var got bytes.Buffer
		for _, m := range s.got(erin, "") {
			if m.File != nil && m.File.Complete {
				s.Must(erin.API.File(s.ctx, m.ID, &got))
			}
		}
		return bytes.Equal(got.Bytes(), file), nil
	})

	t.Log("the end of the agreement closes both ports, and a kill loses no name or message")
	var before wire.Agreements
	s.Must(alice.API.Do(s.ctx, "GET", "/v1/federation", nil, &before))
	s.admin(alice, "federation", "part", "hawk")
	s.state(erin, "they_parted")
	for _, side := range []wire.AgreementSide{before.Agreements[0].Ours, before.Agreements[0].Theirs} {
		s.Await("the port to be shut", func() (bool, error) {
			c, err := net.Dial("tcp", side.Addresses[0])
			if err == nil {
				c.Close()
			}
			return err != nil, nil
		})
	}
	erin.Kill()
	s.up(erin)
	if old := s.got(erin, "We hold the northern ford."); len(old) != 1 || old[0].From.Name != "bob@eagle" {
		t.Errorf("after the agreement has ended: %+v", old)
	}
}
