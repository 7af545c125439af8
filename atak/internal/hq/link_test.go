package hq

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/field-tests/takserver"
)

// expectStatus compares a gateway's status, of whose fault a part is enough.
func expectStatus(t *testing.T, n *fakeNode, want Status) {
	t.Helper()
	got := n.Status()
	if want.Fault != "" && strings.Contains(got.Fault, want.Fault) {
		want.Fault = got.Fault
	}
	if got != want {
		t.Errorf("status = %+v, want %+v", got, want)
	}
}

var healthy = Status{Answers: true, Connected: true, Members: 2, Online: 2, Contacts: 1}

func TestAGatewayIsConnectedOnlyWhileTrafficPasses(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		hq.Close()
		time.Sleep(time.Hour) // virtual time: only the members' own announcements pass
		expectStatus(t, n, healthy)

		n.server.Stall(true)
		time.Sleep(unseenTime + moment) // virtual time
		if got := n.Status().Fault; got == "" {
			t.Errorf("no fault after %v without routing, want one", unseenTime)
		}
		n.server.Restart()
		time.Sleep(time.Minute) // virtual time
		expectStatus(t, n, Status{Answers: true, Members: 2, Online: 2, Contacts: 1, Fault: "forwards nothing"})

		n.server.Stall(false)
		time.Sleep(quietTime + time.Minute) // virtual time
		expectStatus(t, n, healthy)
		n.path.Cut()
		time.Sleep(moment) // virtual time
		expectStatus(t, n, Status{Members: 2, Contacts: 1})
	})
}

func TestMembersWhoStayOfflineAreAFault(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		n.stop()
		n.oneConnection.Store(true)
		n.start(t)
		for range 6 {
			hq.stay(moment)
			expectStatus(t, n, Status{Answers: true, Connected: true, Members: 2, Contacts: 1, Fault: "2 of the users are offline"})
		}
		n.oneConnection.Store(false)
		hq.stay(2 * moment)
		expectStatus(t, n, healthy)
	})
}

func TestAConnectionThatTheServerHasUnboundIsReplaced(t *testing.T) {
	for _, uid := range []string{alice.UID, "OUTRIDER.feed.tower"} {
		onServer(t, takserver.OpenTAKServer, func(t *testing.T, n *fakeNode, hq *device) {
			earlier := newDevice(t, n.server, func(cot.Event) {})
			earlier.send(stream.Now(uid, "t-x-test", time.Minute, cot.E("contact", "callsign", "earlier")))
			earlier.Close()
			hq.stay(lagTime + 3*moment)
			hq.send(chatEvent(command, alice, "1", "for alice", time.Now()))
			hq.send(stream.Say(command.UID, command.Callsign, "2", "to all"))
			hq.stay(moment)
			expect(t, n.lines(), 1, "for alice")
			expect(t, n.lines(), 1, "to all")
		})
	}
}

func TestAMemberWhoReconnectsWithABarePositionIsAContact(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		n.change(notice, deliver)
		n.Moved(trackOf(alice, 22)) // it has neither <takv> nor <__group>
		hq.stay(moment)
		n.path.Cut()
		hq.stay(moment)
		n.path.Restore()
		hq.stay(moment)
		hq.send(chatEvent(command, alice, "1", "for alice", time.Now()))
		hq.stay(moment)
		expect(t, n.lines(), 1, "for alice")
	})
}

// get returns the body of the server's answer.
func get(s *takserver.Server, url string) string {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest("GET", url, nil))
	return w.Body.String()
}

func TestFilesWithOneNameAllArrive(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		contents := []string{"first", "second"}
		for _, content := range contents {
			n.receive(Message{ID: content, Peer: alice.UID, Text: "[COMMAND] report.zip", File: true})
			hq.stay(moment)
		}
		expect(t, hq.lines(), len(contents), typeOffer, `filename="report.zip"`)
		for _, line := range hq.lines() {
			e, _ := cot.ParseXML([]byte(line))
			if offer := e.Find("fileshare"); offer != nil {
				if got := get(n.server, offer.Attr("senderUrl")); hashOf(got) != offer.Attr("sha256") {
					t.Errorf("an offer leads to %q, want its own one of %q", got, contents)
				}
			}
		}
	})
}

func TestASenderLearnsThatTheServerListsTheirFile(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		n.receive(Message{ID: "photo", Peer: bob.UID, Text: "[COMMAND] photo.zip", File: true})
		hq.stay(moment)
		n.stop()
		n.start(t)
		hq.stay(time.Minute)
		listed := 0
		if n.server.Program == takserver.OpenTAKServer {
			listed = 1
		}
		list := []string{get(n.server, "/Marti/sync/search")}
		expect(t, n.lines(), listed, "Your file")
		expect(t, n.lines(), listed, bob.UID, "photo.zip", "public list", storedName(hashOf("photo")))
		expect(t, list, listed, hashOf("photo"))
	})
}
