package hq

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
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
		n.server.Stall(true) // a new connection still gets COMMAND's stored position
		hq.stay(quietTime + moment)
		n.path.Cut()
		n.path.Restore()
		faults := 0
		for minute := range 15 {
			hq.stay(time.Minute)
			s := n.Status()
			if s.Connected {
				t.Errorf("minute %d without routing: status = %+v, want not connected", minute, s)
			}
			if strings.Contains(s.Fault, "forwards nothing") {
				faults++
			}
		}
		if replaced := int(n.feedEnds.Load()); faults < 15-replaced {
			t.Errorf("the fault is named in %d of 15 minutes, want all but the %d with a new connection", faults, replaced)
		}

		n.server.Stall(false)
		n.server.Restart()
		for range 20 { // a start at an empty server is no fault
			time.Sleep(time.Second) // virtual time
			if s := n.Status(); strings.Contains(s.Fault, "ask its admin") && s.Online == 0 {
				t.Errorf("fault after a restart = %q, want no advice", s.Fault)
			}
		}
		time.Sleep(time.Hour) // virtual time: only the members' own announcements pass
		expectStatus(t, n, healthy)
		n.path.Cut()
		time.Sleep(moment) // virtual time
		expectStatus(t, n, Status{Members: 2, Contacts: 1})
	})
}

func TestAGatewayThatCannotHearItselfStaysConnected(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		n.stop()
		n.path.OneWay = true
		n.start(t)
		stillDevice := func(reports int) {
			for range reports {
				hq.send(presenceEvent(command, cot.Event{}))
				time.Sleep(2 * time.Minute) // virtual time
				hq.send(chatEvent(command, alice, time.Now().String(), "for alice", time.Now()))
				time.Sleep(time.Minute) // virtual time
			}
		}
		stillDevice(5)
		before, texts := n.feedEnds.Load(), len(n.history())
		stillDevice(10)
		if got := n.feedEnds.Load() - before; got != 0 {
			t.Errorf("the feed's connection has ended %d times, want 0", got)
		}
		if got := len(n.history()) - texts; got != 10 {
			t.Errorf("got %d texts, want 10", got)
		}
		expectStatus(t, n, Status{Answers: true, Connected: true, Members: 2, Online: 2, Contacts: 1, Waiting: 15, Fault: "announcements of 2"})
	})
}

func TestWhatAStalledConnectionHasMissedIsFetched(t *testing.T) {
	onServer(t, takserver.TAKServer, func(t *testing.T, n *fakeNode, hq *device) {
		hq.stay(time.Minute)
		n.server.Deafen()
		hq.send(chatEvent(command, alice, "1", "missed", time.Now()))
		hq.stay(10 * time.Minute)
		expect(t, n.lines(), 0, "missed")
		n.server.Restart()
		time.Sleep(time.Minute) // virtual time
		expect(t, n.lines(), 1, "missed")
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

func TestAMemberWhoseCallsignIsTakenIsAFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &takserver.Server{Program: takserver.OpenTAKServer}
		earlier := newDevice(t, s, func(cot.Event) {})
		earlier.send(presenceEvent(party{"ANDROID-a", alice.Callsign}, cot.Event{}))
		earlier.Close()
		synctest.Wait() // for the server to record the callsign
		n, hq := newNode(t, s, "tower"), newCommand(t, s)
		hq.stay(2 * moment)
		expectStatus(t, n, Status{Answers: true, Connected: true, Members: 2, Online: 2, Contacts: 1, Fault: "announcements of 1 of the users"})
	})
}

func TestAConnectionThatTheServerHasUnboundIsReplaced(t *testing.T) {
	for _, uid := range []string{alice.UID, "OUTRIDER.feed.tower"} {
		onServer(t, takserver.OpenTAKServer, func(t *testing.T, n *fakeNode, hq *device) {
			earlier := newDevice(t, n.server, func(cot.Event) {})
			earlier.send(stream.Now(uid, "t-x-test", time.Minute, cot.E("contact", "callsign", "earlier")))
			earlier.Close()
			hq.stay(2*time.Minute + moment)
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

func TestAFileIsCheckedWhateverFails(t *testing.T) {
	const always = 1000
	for name, c := range map[string]struct {
		call          string // the end of the path of the requests that fail
		status, times int
		recall        bool
		want          string // in the warning; empty for none
	}{
		"recall before hiding":  {call: "tool", status: 503, times: 1, recall: true},
		"recall, never hidden":  {call: "tool", status: 503, times: always, recall: true, want: "public list"},
		"hiding fails once":     {call: "tool", status: 503, times: 1},
		"hiding always fails":   {call: "tool", status: 503, times: always, want: "public list"},
		"no route for hiding":   {call: "tool", status: 404, times: always, want: "public list"},
		"the list fails once":   {call: "search", status: 503, times: 1},
		"the list always fails": {call: "search", status: 503, times: always, want: "has not confirmed that"},
	} {
		t.Run(name, func(t *testing.T) {
			onServer(t, takserver.TAKServer, func(t *testing.T, n *fakeNode, hq *device) {
				var calls atomic.Int64
				n.intercept.Store(new(func(r *http.Request) int {
					if !strings.HasSuffix(r.URL.Path, c.call) || calls.Add(1) > int64(c.times) {
						return 0
					}
					if c.recall {
						n.change("[COMMAND] photo", func(m *Message) { m.Text = "" })
					}
					return c.status
				}))
				n.receive(Message{ID: "photo", Peer: bob.UID, Text: "[COMMAND] photo.zip", File: true})
				hq.stay(2 * time.Minute)
				warnings := 0
				if c.want != "" {
					warnings = 1
				}
				expect(t, n.lines(), warnings, storedName(hashOf("photo")), c.want)
				expect(t, n.lines(), 0, "was not forwarded")
				if c.want == "" {
					expect(t, []string{get(n.server, "/Marti/sync/search")}, 0, hashOf("photo"))
				}
				if !c.recall {
					expect(t, hq.lines(), 1, typeOffer)
				}
			})
		})
	}
}
