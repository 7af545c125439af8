package api

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"outrider/media"
	"outrider/mesh/bundle"
	"outrider/mesh/crowd"
	"outrider/mesh/identity"
	"outrider/node/api/apitest"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/position"
)

var writeForms = flag.Bool("update", false, "write testdata/forms.txt anew")

// formUser is Alice with one message of each form.
type formUser struct{ *fakeUser }

func (u formUser) all() []chat.Message {
	file, place, call, in, gone, none := u.sample(chat.MessageID{1}), u.sample(chat.MessageID{2}), u.sample(chat.MessageID{3}), u.sample(chat.MessageID{4}), u.sample(chat.MessageID{5}), chat.Message{}
	file.Type, file.File, file.BurnAfter = chat.TypeFile, &chat.File{Name: "<a>.txt", Size: 3, MediaType: "text/plain", Have: 1, Total: 2}, time.Minute
	place.Type, place.Location = chat.TypeLocation, &chat.Location{Lat: 48.5, Lon: 11.25, AccuracyM: 7, Note: "ford", Live: true, Fix: &chat.Fix{At: aTime, Holds: time.Minute, Until: aTime.Add(time.Hour), Source: chat.SourceGPS}}
	call.Type, call.Call = chat.TypeCall, &chat.Call{ID: [16]byte{1}, Status: 1, Began: aTime, Duration: time.Minute}
	in.Out, in.Received, in.Hops, in.Unread, in.Place, in.Withheld, in.Reason = false, aTime, 2, true, 77, "convoy", chat.Reason{}
	gone.State, gone.Dismissed, gone.Delivered, gone.Devices = chat.StateRecalled, true, 0, 0
	return []chat.Message{u.sample(chat.MessageID{7}), file, place, call, in, gone, none}
}

// Self is somebody who was revoked.
func (u formUser) Self() chat.Person {
	p := u.User.Self()
	p.Revoked = aTime
	return p
}

func (u formUser) Messages(context.Context, chat.ConversationID, chat.MessageID, int) ([]chat.Message, error) {
	return u.all(), nil
}

func (u formUser) People(context.Context) ([]chat.Person, error) {
	return []chat.Person{u.User.Self(), {ID: bob, Name: "Bob", HasKeys: true, Devices: 2, Fingerprint: "12345", Verified: true, KeyChanged: true, Frozen: true}}, nil
}

func (u formUser) Conversations(context.Context) ([]chat.Conversation, error) {
	m := u.sample(chat.MessageID{7})
	return []chat.Conversation{
		{ID: chat.ConversationID{9}, To: identity.With(bob), With: chat.Person{ID: bob, Name: "Bob"}, Last: &m, Unread: 4}, {To: identity.With(bob), With: chat.Person{ID: bob}},
	}, nil
}

func (u formUser) Recall(context.Context, chat.MessageID) (chat.Message, error) {
	return chat.Message{}, &chat.PolicyError{Group: "convoy", Type: chat.TypeFile}
}

func (u formUser) Retry(context.Context, chat.MessageID) (chat.Message, error) {
	return chat.Message{}, &chat.RevokedError{Since: aTime}
}

func (u formUser) Read(context.Context, chat.MessageID) (chat.Message, error) {
	return chat.Message{}, chat.ErrBusy
}

// formNode can also add a user who lives here.
type formNode struct{ *fakeNode }

func (n formNode) AddUser(ctx context.Context, u NewUser) (AddedUser, error) {
	if u.Here {
		return AddedUser{User: bob, Name: u.Name}, nil
	}
	return n.fakeNode.AddUser(ctx, u)
}

// forms are calls of a user ("user"), of a browser ("page") and of the operator
// ("node"); every route that answers with JSON is there.
var forms = []string{
	"node GET /v1/status", "user GET /v1/status", "page GET /v1/status", "node GET /v1/peers", "node GET /v1/links", "node GET /v1/contacts",
	"node POST /v1/links/" + nodeB.String() + "/up", "user GET /v1/session", "page GET /v1/session", `node POST /v1/session {"user":"Alice","password":"open sesame"}`, `node POST /v1/session {"user":"Alice","password":"x"}`,
	"user GET /v1/users", "user POST /v1/users/" + bob.String() + `/key {"fingerprint":"12345","verified":true}`, "user GET /v1/conversations",
	"user GET /v1/conversations/" + conv9 + "/messages", `user POST /v1/messages {"to":"Bob","text":"hi"}`, "user GET /v1/messages/" + msg7, "user GET /v1/messages/" + msg7 + "/why",
	"user POST /v1/messages/" + msg7 + "/dismiss", "user POST /v1/messages/" + msg7 + "/recall", "user POST /v1/messages/" + msg7 + "/retry", "user POST /v1/messages/" + msg7 + "/read",
	"user GET /v1/files", "user GET /v1/files/" + (chat.MessageID{8}).String(), `user POST /v1/locations {"to":"Bob","lat":1.5,"lon":-2.5}`, "user GET /v1/locations", "user GET /v1/failures",
	"user GET /v1/archive", "user GET /v1/archive/queue?limit=1", "node GET /v1/health", "node POST /v1/bundles?tag=" + someT.String() + " payload",
	"node GET /v1/carry", "node GET /v1/page", `node POST /v1/page/network-ca {"on":true}`, `node POST /v1/codes {"name":"Bob","admin_password":"a"}`, `node POST /v1/codes/check {"code":"AAAAA"}`,
	`node POST /v1/codes/redeem {"code":"AAAAA","password":"some good words"}`, `user POST /v1/recovery {"password":"open sesame"}`,
	"node GET /v1/position", `user POST /v1/locations/live {"to":"Bob","for_s":600,"source":"entered","lat":48.5,"lon":11.25}`, "user GET /v1/locations/live", "user DELETE /v1/locations/live",
	"user GET /v1/calls", "user POST /v1/calls/" + (media.CallID{7}).String() + `/media {"sdp":"v=0"}`, "node GET /v1/core", `node POST /v1/core/sync {"wait_s":1}`, "node GET /v1/atak/clients",
	"node GET /v1/policy", "user GET /v1/policy", "node GET /v1/configs", `node POST /v1/configs {"group":"convoy","admin_password":"p"}`, `node POST /v1/configs/read {"link":"x"}`,
	"node GET /v1/network", `node POST /v1/network/users {"name":"Carol","admin_password":"a"}`, `node POST /v1/network/users {"name":"Bob","admin_password":"a","here":true,"password":"some good words"}`,
	`node POST /v1/network/join {"link":"outrider://c/#X","password":"p","user_password":"open sesame!"}`, `node POST /v1/network/revocations {"kind":"user","who":"bravo","admin_password":"p"}`, "node GET /v1/network/enrolments",
	`node POST /v1/network/enrolments/accept {"who":"bravo","admin_password":"p"}`, `node POST /v1/network/admin/unlock {"admin_password":"p"}`, "user POST /v1/lock", "node POST /v1/lock/all",
}

// What programs read stays as it is: names, order and absence of every field. A
// new field is a change of testdata/forms.txt that nobody else notices.
func TestFormsStay(t *testing.T) {
	var got strings.Builder
	secret := regexp.MustCompile(`"token":"[^"]+"`)
	for _, f := range forms {
		b := formBench(t)
		who, call, _ := strings.Cut(f, " ")
		method, path, _ := strings.Cut(call, " ")
		path, body, _ := strings.Cut(path, " ")
		r := b.socket(method, path, body)
		switch who {
		case "user":
			r = r.bearer(b.login("Alice"))
		case "page":
			r = b.page(method, path, body).cookie(b.atPage())
		}
		w := r.do()
		fmt.Fprintf(&got, "%s\n%d %s\n", f, w.Code, secret.ReplaceAllString(strings.TrimSpace(w.Body.String()), `"token":"…"`))
	}
	const file = "testdata/forms.txt"
	if *writeForms {
		if err := os.WriteFile(file, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split(string(raw), "\n")
	for i, line := range strings.Split(got.String(), "\n") {
		if i >= len(want) || line != want[i] {
			t.Fatalf("line %d of %s changed; the answer is\n%s", i+1, file, line)
		}
	}
}

func formBench(t *testing.T) *bench {
	accounts := &fakeAccounts{shared: &NetworkCA{Authority: Authority{Name: "all", Fingerprint: "EF", Thumbprint: "01"}, URLs: []string{"https://192.0.2.1:7444/"}}}
	core := &fakeCore{status: CoreStatus{Configured: true, Node: "unit7", Reached: aTime, ErrorSince: aTime, Code: "pin", Error: "another key", SkewS: 3, Waiting: 3, Resent: 2}}
	b := newBench(t, func(c *Config) {
		n := formNode{c.Node.(*fakeNode)}
		n.Edit(func(s *apitest.NodeState) {
			s.Users = []User{formUser{s.Users[0].(*fakeUser)}, formUser{s.Users[1].(*fakeUser)}}
			s.Status.Refused = []crowd.Report{{Listener: "page", Refused: 3, Offenders: []crowd.Offender{{Who: "192.0.2.9", Refused: 3, Last: aTime}, {Who: "uid 7"}}}}
			s.Links, s.Peers = append(s.Links, Link{Peer: nodeA}), append(s.Peers, Peer{ID: nodeA, Addrs: []string{"192.0.2.1:7411"}})
		})
		c.OldDevice, c.PageLock = accounts.OldDevice, time.Hour
		c.Position = inMunich(position.Fixed, apitest.Share{LiveShare: chat.LiveShare{To: chat.Person{ID: bob, Name: "Bob"}, Until: aTime, Every: time.Minute}})
		c.Features = []Feature{
			ServeBundles(n), ServeProvision(n), ServeAccounts(accounts), ServePage(accounts), ServeATAK(&fakeATAK{}), ServeConfigs(&fakeConfigs{}),
			ServeCalls(&fakeCalls{}), ServeCarrier(fakeCarrier{}), ServeCore(core), ServeHealth(func(context.Context) wire.Health { return formHealth() }),
		}
	}, withArchive)
	b.alice.Edit(func(s *apitest.UserState) {
		s.Archived = []chat.Archived{{By: chat.Person{ID: bob, Name: "Bob"}, Since: aTime, Keys: true}, {Self: true}}
		s.Refused = []chat.Refused{{Code: chat.RefusedSecret, Count: 1, From: []chat.Person{{ID: bob}}, Proofs: [][]byte{{1, 2, 3}}}, {Code: chat.RefusedReader}}
		s.Archive = chat.ArchiveState{Reader: true, Waiting: 1, Oldest: aTime, Head: chat.ArchiveHead{N: 2}}
		s.Queue = []chat.ArchiveEntry{{ID: chat.MessageID{7}, Text: "fuel", Sent: aTime, File: &chat.File{Name: "a", Size: 3, Complete: true}}}
	})
	return b
}

func formHealth() wire.Health {
	h := wire.Health{
		Version: "v0", UptimeS: 9, LastHeard: aTime, Queue: []wire.HealthQueue{{Precedence: bundle.Flash.String()}}, Links: []wire.HealthLinks{{Class: "lan"}},
		Archives: []wire.HealthArchive{{Reader: identity.UserID{9}.String(), Oldest: aTime, Head: "ab"}, {}},
	}
	h.Carry = &wire.HealthCarry{Ended: aTime, CarryResult: wire.CarryResult{Full: true}}
	return h
}

// Events have the forms of answers.
func TestFormsOfEvents(t *testing.T) {
	b := formBench(t)
	b.login("Alice")
	u := formUser{b.alice}
	m := u.sample(chat.MessageID{7})
	b.hub.Update(alice, chat.Update{Kind: chat.UpdateMessage, Message: &m})
	b.hub.Update(alice, chat.Update{Kind: chat.UpdateBanner, Banner: &chat.Banner{State: chat.BannerContact}})
	b.hub.Link(b.srv.cfg.Node.Links(t.Context())[1])
	events, _, _, _, _ := b.hub.ringOf(&alice).after(0)
	message := b.socket(http.MethodGet, "/v1/messages/"+msg7, "").bearer(b.login("Alice")).want(200, "").Body.String()
	for i, want := range []string{strings.TrimSpace(message), `{"state":"contact","contacts":0,"core_last":null}`,
		`{"node":"` + nodeA.String() + `","name":"","addr":"","class":"","up":false,"since":null,"tx_bytes":0,"rx_bytes":0,"last_heard":null,"blocked":false}`} {
		if i >= len(events) || string(events[i].data) != want {
			t.Fatalf("event %d of %d is not %s", i, len(events), want)
		}
	}
}
