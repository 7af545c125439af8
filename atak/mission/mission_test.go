package mission

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
)

func TestEveryCall(t *testing.T) {
	a := world(t, "a")[0]
	guid := field(t, a.want("PUT /Op%20N%2F1?creatorUid=a&description=north&group=Red", 201, `"name":"Op N/1"`, `"groups":["Red"]`), "guid")
	for _, m := range []string{"/Op%20N%2F1", "/guid/" + guid} {
		a.want("POST "+m+"?bbox=1,2,3,4", 200, `"description":"north"`, `"bbox":"1,2,3,4"`)
		a.want("PUT "+m+"/subscription?uid=tablet", 201, `"token"`, "MISSION_OWNER")
		a.want("GET "+m+"/subscription?uid=tablet", 200, `"clientUid":"tablet"`)
		a.want("GET "+m+"/subscriptions", 200, `["a","tablet"]`)
		a.want("GET "+m+"/subscriptions/roles", 200, `"username":"a"`)
		a.want("GET "+m+"/contacts", 200, `"uid":"OUTRIDER-a"`)
		a.want("DELETE "+m+"/subscription?uid=tablet", 200)
		a.want("GET "+m+"/subscription?uid=tablet", 404)
		a.want("GET "+m+"/role", 200, "MISSION_SET_ROLE")
		a.want("PUT "+m+`/keywords ["x","y"]`, 200, `"keywords":["x","y"]`)
		a.want("DELETE "+m+"/keywords/x", 200, `"keywords":["y"]`)
		a.want("PUT "+m+`/contents {"hashes":["f1"],"uids":["u1"]}`, 200, `"name":"f1.txt"`, `"data":"u1"`)
		a.want("PUT "+m+`/contents {"hashes":["forbidden"]}`, 403)
		a.want("PUT "+m+"/contents/missionpackage", 200)
		a.want("GET "+m, 200, `"data":"packed"`, "!forbidden")
		a.want("GET "+m+"/cot", 200, `<events><event `, `uid="u1"`)
		a.want("GET "+m+"/kml", 200, "<coordinates>11,48<")
		zip := strings.NewReader(a.want("GET "+m+"/archive", 200))
		if got, err := datapkg.Check(zip, zip.Size()); err != nil || len(got.Entries) != 3 {
			t.Errorf("the archive: %+v, %v", got, err)
		}
		a.want("DELETE "+m+"/contents?hash=f1", 200, `"contents":[]`)
		a.want("DELETE "+m+"/contents?uid=u1", 200, "!u1")
		a.want("GET "+m+"/changes?squashed=true", 200, "CREATE_MISSION", "ADD_CONTENT", "REMOVE_CONTENT", `"contentUid":"u1"`)
		a.want("GET "+m+"/changes?end=2020-01-01T00:00:00Z", 200, `"data":[]`)
		a.want("GET "+m+"/changes?secago=x", 400)

		id := field(t, a.want(`POST /logs/entries {"content":"seen","missionNames":["Op N/1"]}`, 201), "id")
		a.want(`PUT /logs/entries {"content":"heard","id":"`+id+`"}`, 201)
		a.want("GET /logs/entries/"+id, 200, "heard")
		a.want("GET "+m+"?logs=true&changes=true", 200, "heard", "!seen", "missionChanges")
		a.want("DELETE /logs/entries/"+id, 200)
		a.want("GET "+m+"/log", 200, `"data":[]`)

		a.want("PUT "+m+"/layers?uid=top&name=Top&type=GROUP", 200)
		a.want("PUT "+m+"/layers?uid=low&name=x&type=UID&parentUid=top", 200)
		a.want("PUT "+m+"/layers/low/name?name=Low", 200)
		if err := a.stream(marker("u2", "filed"), "mission-guid", guid, "path", "low"); err != nil {
			t.Error(err)
		}
		a.want("GET "+m+"/layers", 200, `"mission_layers":[{"contents":[],"mission_layers":[],"name":"Low"`, `"data":"u2"`)
		a.want("DELETE "+m+"/layers?uid=top&uid=low", 200)
		if err := a.stream(cot.Event{Type: "t-x-d-d", Detail: []cot.Element{cot.E("link", "uid", "u2")}}, "mission", "Op N/1"); err != nil {
			t.Error(err)
		}
		a.want("GET "+m+"/cot", 200, "!u2")
	}
	a.want("GET ?tool=other", 200, `"data":[]`)
	a.want("PUT /m?group=Blue", 400)
	a.want("PUT /Op%20N%2F1?group=__ANON__", 409)
	a.want("DELETE ?guid="+guid, 200)
	a.want("GET", 200, `"data":[]`)
	for _, v := range a.items {
		if !v.gone() && v.Space != ends {
			t.Errorf("%s %s is left", v.Space, v.Key)
		}
	}
	a.want("PUT /Op%20N%2F1?group=Red", 201, "!"+guid, `"uids":[]`)
}

func TestRolesPasswordsAndInvitations(t *testing.T) {
	n := world(t, "a", "b", "c")
	a, b, c := n[0], n[1], n[2]
	a.want("PUT /locked?password=sesame&defaultRole=MISSION_READONLY_SUBSCRIBER", 201)
	a.want(`PUT /locked/contents {"uids":["secret"],"hashes":["f1"]}`, 200)
	a.want("PUT /few?inviteOnly=true", 201)
	a.want("PUT /few/invite/userName/b", 200)
	meet(n...)
	b.want("GET ?passwordProtected=true", 200, "locked", "few", "!secret")
	c.want("GET", 200, `"data":[]`)
	for _, request := range []string{"GET /locked", "GET /locked/cot?password=wrong", "PUT /few/subscription?uid=c"} {
		c.want(request, 403)
	}
	if found, err := (Service{c}).Find(t.Context(), "f1"); found != nil || err != nil {
		t.Errorf("an outsider finds %v, %v", found, err)
	}
	if _, err := (Service{a}).ChatRoom(t.Context(), marker("u", "", cot.E("marti").With(cot.E("dest", "mission", "few")))); err == nil {
		t.Error("a chat for the invited goes to the whole room")
	}
	if b, c := b.told(), c.told(); !strings.Contains(b, "t-x-m-i") || c != "t-x-m-n" {
		t.Errorf("b has heard %q, c %q", b, c)
	}
	b.want("GET /all/invitations?clientUid=b", 200, `["few"]`)
	b.want("PUT /few/subscription?uid=b", 201)
	b.want("GET /invitations", 200, `"data":[]`)
	b.want("PUT /few/invite/userName/c?role=MISSION_OWNER", 403)
	b.want("DELETE /few", 403)

	c.want("PUT /locked/subscription?uid=c&password=sesame", 201, "MISSION_READONLY_SUBSCRIBER")
	c.want("GET /locked/cot", 200, "secret")
	if err := c.stream(marker("u", "x"), "mission", "locked"); err == nil {
		t.Error("a reader writes")
	}
	a.want("PUT /locked/role?username=c&role=MISSION_SUBSCRIBER", 200)
	a.want("PUT /locked/role?username=a&role=MISSION_SUBSCRIBER", 400)
	meet(n...)
	c.want(`PUT /locked/keywords ["x"]`, 200)
	for _, v := range c.items {
		if strings.Contains(string(v.Body), "sesame") {
			t.Error("the password lies in an item")
		}
	}
}

func TestSubscribersAreTold(t *testing.T) {
	n := world(t, "a", "b", "c")
	a, b, c := n[0], n[1], n[2]
	a.want("PUT /m?creatorUid=a", 201)
	meet(n...)
	b.want("PUT /m/subscription?uid=b", 201)
	told := func(what, ofA, ofB, ofC string) {
		t.Helper()
		meet(n...)
		if got := [3]string{a.told(), b.told(), c.told()}; got != [3]string{ofA, ofB, ofC} {
			t.Errorf("%s: %q", what, got)
		}
	}
	told("made", "t-x-m-n", "t-x-m-n", "t-x-m-n")
	if err := a.stream(marker("u", "x"), "mission", "m"); err != nil {
		t.Fatal(err)
	}
	told("a marker", "", "a-h-G t-x-m-c", "")
	a.want(`PUT /m/contents {"hashes":["f1"]}`, 200)
	a.told()
	told("a file on its way", "", "", "")
	b.want("GET /m/archive", 503)
	if kept, err := (Service{b}).Arrived(t.Context(), "all", "f1.txt", 2); !kept || err != nil {
		t.Error(kept, err)
	}
	told("the file", "", "t-x-m-c", "")
	a.want(`POST /logs/entries {"content":"x","missionNames":["m"]}`, 201)
	told("the log", "t-x-m-c-l", "t-x-m-c-l", "")
	a.want("DELETE /m", 200)
	told("deleted", "t-x-m-d", "t-x-m-d", "t-x-m-d")
}

func TestSplit(t *testing.T) {
	n := world(t, "a", "b")
	a, b := n[0], n[1]
	for _, x := range n {
		x.want("PUT /m", 201)
		x.want(`PUT /m/contents {"uids":["of-`+x.name+`"]}`, 200)
		x.want(`PUT /m/keywords ["`+x.name+`"]`, 200)
	}
	*a.now = a.now.Add(time.Hour)
	meet(a, b)
	for _, x := range n {
		x.want("GET /m", 200, "of-a", "of-b", `"keywords":["a","b"]`)
		x.want("GET /m/role", 200, "MISSION_OWNER")
	}
	a.want("GET /m/changes?secago=60", 200, "of-b", "!of-a")

	a.want("DELETE /m", 200)
	for i := range 3 {
		b.want(fmt.Sprint("PUT /m?description=", i), 200)
	}
	meet(a, b)
	b.want("GET /m", 404)
}

func TestOneNameInTwoRooms(t *testing.T) {
	n := world(t, "a", "b", "c")
	guid := field(t, n[0].want("PUT /m", 201), "guid")
	n[1].want("PUT /m?group=Red", 201)
	meet(n...)
	n[2].want("GET /m", 409)
	n[2].want("PUT /guid/"+guid+"/subscription?uid=c", 201)
	n[2].want("GET /m", 200, guid)
}

func TestMissionLastsWhileItIsWorkedIn(t *testing.T) {
	a := world(t, "a")[0]
	a.want("PUT /m?creatorUid=a", 201)
	for i := range 5 {
		*a.now = a.now.Add(life * 2 / 3)
		a.want(fmt.Sprintf(`PUT /m/contents {"uids":["u%d"]}`, i), 200)
	}
	a.want("GET /m/subscriptions/roles", 200, "MISSION_OWNER")
	*a.now = a.now.Add(life)
	a.want("GET /m", 404)
}

// Whatever three nodes do apart, and whoever meets whom: once all have met they answer
// alike, and have every mark and entry that was taken and that nobody has removed.
func TestMissionsMergeAfterAnySplit(t *testing.T) {
	own := regexp.MustCompile(`"(token|serverTime)":"[^"]*"`)
	for seed := range uint64(25) {
		rnd := rand.New(rand.NewPCG(seed, 14))
		n := world(t, "a", "b", "c")
		must := map[string]string{} // a word, and the guid of the mission that must have it
		for step := range 80 {
			x, m, word := n[rnd.IntN(3)], []string{"m", "n"}[rnd.IntN(2)], fmt.Sprintf("w%d.", step)
			old := fmt.Sprintf("w%d.", rnd.IntN(step+1))
			request := []string{
				"PUT /M?description=W&creatorUid=" + x.name, `PUT /M/contents {"uids":["W"]}`, `PUT /M/contents {"hashes":["W"]}`,
				`POST /logs/entries {"content":"W","missionNames":["M"]}`, `PUT /M/keywords ["W"]`, "PUT /M/subscription?uid=W",
				"PUT /M/layers?uid=" + old + "&name=W&type=UID", "DELETE /M/contents?uid=" + old + "&hash=" + old,
			}
			op := rnd.IntN(len(request))
			if rnd.IntN(40) == 0 {
				request[op], op = "DELETE /M", op+len(request)
			}
			code, _ := x.ask(strings.NewReplacer("/M", "/"+m, `"M"`, `"`+m+`"`, "W", word).Replace(request[op%len(request)]))
			if code < 300 && op >= 1 && op <= 3 {
				must[word] = field(t, x.want("GET /"+m, 200), "guid")
			} else if op == 7 {
				delete(must, old)
			}
			if rnd.IntN(6) == 0 {
				meet(x, n[rnd.IntN(3)])
			}
		}
		meet(n...)
		all := func(x *node) string { return own.ReplaceAllString(x.want("GET ?logs=true&changes=true", 200), "") }
		for _, x := range n[1:] {
			if all(x) != all(n[0]) {
				t.Fatalf("seed %d:\n%s\n%s", seed, all(x), all(n[0]))
			}
		}
		over, _ := Service{n[0]}.ended(t.Context())
		for word, guid := range must {
			if _, got := n[0].ask("GET /guid/" + guid + "?logs=true"); !over[place{"all", guid}] && !strings.Contains(got, `"`+word+`"`) {
				t.Fatalf("seed %d: %s is lost: %s", seed, word, got)
			}
		}
	}
}

// No request, and no item that another node writes, makes a call fail.
func FuzzMission(f *testing.F) {
	f.Add(`PUT /m/contents {"uids":["u"]}`, uint8(0), []byte(`{"name":"m","role":"x"}`))
	f.Add("GET /m/layers", uint8(3), []byte(`{"parent":"k"}`))
	f.Add(`PUT /m {"groups":["__ANON__"],"defaultRole":{"type":"MISSION_OWNER"},"bbox":"1"}`, uint8(8), []byte(`"k"`))
	f.Add(`PUT /m/contents {"paths":{"k":[{"uids":["u"],"after":""}]}}`, uint8(3), []byte(`{"order":1e308}`))
	f.Add(`POST /m/invite [{"type":"userName","invitee":"b"}]`, uint8(9), []byte(`{"l":"k"}`))
	f.Add("GET /m/changes", uint8(1), []byte("{}\nx"))
	f.Fuzz(func(t *testing.T, request string, part uint8, body []byte) {
		a := world(t, "a")[0]
		m := mission{item: Item{Key: field(t, a.want("PUT /m?creatorUid=a", 201), "guid")}}
		spaces := []string{heads, m.space(marks), m.space(logs), m.space(layers), m.space(roles), m.space(devices), m.drawer().space, ends, m.space(links), m.space(placements), locks}
		for _, key := range []string{"k", m.guid(), m.guid() + passwordLock, parentKey, "OUTRIDER-a"} {
			a.take(version{Item{In: "all", Space: spaces[int(part)%len(spaces)], Key: key, Body: body, Expires: a.now.Add(life)}, 9})
		}
		for _, r := range []string{request, "GET ?logs=true&changes=true", "GET /m/layers", "GET /m/subscriptions/roles", "GET /m/role"} {
			a.ask(r)
		}
	})
}
