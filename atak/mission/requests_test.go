package mission

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/atak/internal/marti"
)

func TestEveryRouteIsInTheTableOfCalls(t *testing.T) {
	var got, want []string
	for _, c := range marti.Calls {
		if strings.Contains(c.Pattern, marti.Mission) {
			got = append(got, c.Pattern)
		}
	}
	for _, rt := range routes {
		want = append(want, rt.name())
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("marti.Calls has %q, want %q", got, want)
	}
}

func TestRestrictionIsAppliedOrRefused(t *testing.T) {
	const red, invited, password, refused = `"groups":["Red"]`, `"inviteOnly":true`, `"passwordProtected":true`, ""
	for request, want := range map[string]string{
		` {"groups":["Red"]}`:                red,
		`?group=__ANON__ {"groups":["Red"]}`: red,
		`?group=Red {"groups":[]}`:           red,
		`?Groups=Red`:                        red,
		`?group=&GROUP=Red`:                  red,
		`?group=Red,Red`:                     red,
		` {"inviteOnly":true}`:               invited,
		`?inviteOnly=True`:                   invited,
		`?inviteOnly=1 {"inviteOnly":false}`: invited,
		`?password=a;b`:                      password,
		`?password=100%`:                     password,
		` {"password":"x"}`:                  password,
		` {"defaultRole":{"type":"MISSION_READONLY_SUBSCRIBER"}}`: "READONLY",
		` {"description":"north"}`:                                "north",
		` {"keywords":["k"]}`:                                     `["k"]`,
		` {"expiration":4000000000}`:                              "4000000000",
		` PK`:                                                     "packed",
		`?group=Red;Blue`:                                         refused,
		`?group=Red,Blue`:                                         refused,
		`?group=,`:                                                refused,
		`?group=Red {"groups":["__ANON__"]}`:                      refused,
		`?inviteOnly=maybe`:                                       refused,
		`?inviteOnly=false&inviteOnly=true`:                       refused,
		` {"groups":[]}`:                                          refused,
		` {"groups":[""]}`:                                        refused,
		` {"groups":"Red"}`:                                       refused,
		` {"groups":["Red"]`:                                      refused,
		` {"passwordProtected":true}`:                             refused,
		` {"defaultRole":{}}`:                                     refused,
		` {"feeds":[{}]}`:                                         refused,
		` <mission group="Red"/>`:                                 refused,
	} {
		a := world(t, "a")[0]
		if want != refused {
			a.want("PUT /m"+request, 201, want)
			continue
		}
		a.want("PUT /m"+request, 400)
		if len(a.items) > 0 {
			t.Errorf("%s: got %d items, want none", request, len(a.items))
		}
	}
}

func TestRestrictionOutlastsOtherChanges(t *testing.T) {
	for restrict, lift := range map[string]string{"PUT /m?inviteOnly=true": "PUT /m?inviteOnly=false", "PUT /m?password=x": "DELETE /m/password"} {
		t.Run("an edit across a partition", func(t *testing.T) {
			n := world(t, "a", "b", "c")
			n[0].want("PUT /m", 201)
			n[1].want("PUT /m", 201)
			meet(n...)
			n[0].want(restrict, 200)
			n[1].want("PUT /m?description=later", 200)
			meet(n...)
			n[0].want("GET /m", 200, "later")
			n[0].want("PUT /m/password", 400)
			n[2].want("GET /m", 403)
			n[1].want(lift, 200)
			meet(n...)
			n[2].want("GET /m", 200)
		})
		t.Run("an open mission of the same name", func(t *testing.T) {
			n := world(t, "a", "b")
			n[0].want(restrict+" PK", 201, "packed")
			n[1].want("PUT /m?creatorUid=b", 201)
			meet(n...)
			n[1].want("GET ?passwordProtected=true", 200, "!packed")
			n[1].want("GET /m", 200, "!packed")
		})
		t.Run("its name is reused after its expiration", func(t *testing.T) {
			n := world(t, "a", "b")
			n[0].want("PUT /m", 201)
			n[0].want(restrict+" PK", 200, "packed")
			n[0].want(fmt.Sprint("PUT /m/expiration?expiration=", n[0].now.Unix()+60), 200)
			meet(n...)
			*n[0].now = n[0].now.Add(time.Hour)
			n[1].want("PUT /m", 201, "!packed")
		})
	}
}

// wantLayers compares the layers of the mission m with a text such as "a(b u1) c".
func (n *node) wantLayers(want string) {
	n.t.Helper()
	type layerJSON struct {
		UID      string
		Layers   []layerJSON `json:"mission_layers"`
		UIDs     []struct{ Data string }
		Contents []struct{ Data struct{ Hash string } }
	}
	var format func(layerJSON) string
	format = func(l layerJSON) string {
		var parts []string
		for _, below := range l.Layers {
			parts = append(parts, strings.TrimSuffix(below.UID+"("+format(below)+")", "()"))
		}
		for _, u := range l.UIDs {
			parts = append(parts, u.Data)
		}
		for _, f := range l.Contents {
			parts = append(parts, f.Data.Hash)
		}
		return strings.Join(parts, " ")
	}
	var answer struct{ Data []layerJSON }
	err := json.Unmarshal([]byte(n.want("GET /m/layers", 200)), &answer)
	if got := format(layerJSON{Layers: answer.Data}); got != want {
		n.t.Errorf("got layers %q (%v), want %q", got, err, want)
	}
}

func TestPlacesInLayers(t *testing.T) {
	a := world(t, "a")[0]
	a.want("PUT /m", 201)
	const add = "PUT /m/layers?name=n&type=UID&uid="
	for _, step := range [][2]string{
		{add + "x", "x"},
		{add + "z", "x z"},
		{add + "y&afterUid=x", "x y z"},
		{"PUT /m/layers/x/name?name=other", "x y z"},
		{"PUT /m/layers/z/position", "z x y"},
		{"PUT /m/layers/parent?layerUid=y&layerUid=x&parentUid=z", "z(y x)"},
		{`PUT /m/contents {"paths":{"x":[{"uids":["u1","u3"],"hashes":["F1"]},{"uids":["u2"],"after":"u1"}]}}`, "z(y x(u1 u2 u3 f1))"},
		{`PUT /m/contents {"paths":{"y":[{"uids":["u3"]}]}}`, "z(y(u3) x(u1 u2 f1))"},
		{"PUT /m/layers/parent?layerUid=f1", "z(y(u3) x(u1 u2))"},
		{`PUT /m/uid/u1/keywords ["urgent"]`, "z(y(u3) x(u1 u2))"},
	} {
		a.want(step[0], 200)
		a.wantLayers(step[1])
	}
	if err := errors.Join(a.stream(marker("u1", "edited"), "mission", "m"), a.stream(marker("u4", ""), "mission", "m", "path", "x", "after", "u1")); err != nil {
		t.Fatal(err)
	}
	for i := range 40 { // uses up the gap behind u1
		first, second := []string{"u2", "u4"}[i%2], []string{"u4", "u2"}[i%2]
		a.wantLayers("z(y(u3) x(u1 " + second + " " + first + "))")
		a.want("PUT /m/layers/"+first+"/position?afterUid=u1", 200)
	}
	a.want("GET /m/layers/x", 200, "edited", "urgent", "!u3")
	a.want("GET /m/cot?path=y", 200, "u3", "!u1")
	a.want(`PUT /m/content/f1/keywords ["orders"]`, 200)
	a.want("DELETE /m/uid/u1/keywords", 200)
	a.want("PUT /m/layers/parent?layerUid=z&parentUid=x", 400)
	a.want(add+"z&parentUid=x", 400)
	a.want(add+"w&afterUid=x", 404)
	a.want(`PUT /m/contents {"uids":["u8"],"paths":{"none":[{"uids":["u9"]}]}}`, 404)
	a.want("GET /m", 200, "orders", "!urgent", "!u8", "!u9")
}

func TestLayersMovedIntoEachOtherStayVisible(t *testing.T) {
	n := world(t, "a", "b")
	n[0].want("PUT /m", 201)
	n[0].want("PUT /m/layers?name=n&type=GROUP&uid=x", 200)
	n[0].want("PUT /m/layers?name=n&type=GROUP&uid=y", 200)
	meet(n...)
	n[0].want("PUT /m/layers/parent?layerUid=x&parentUid=y", 200)
	n[1].want("PUT /m/layers/parent?layerUid=y&parentUid=x", 200)
	meet(n...)
	n[0].wantLayers("x y")
}

func TestChildMissions(t *testing.T) {
	n := world(t, "a", "b")
	a, b := n[0], n[1]
	guid := field(t, a.want("PUT /top", 201), "guid")
	a.want("PUT /open", 201)
	a.want("PUT /hidden?inviteOnly=true", 201)
	a.want("PUT /open/parent/top", 200)
	a.want("PUT /hidden/parent/guid/"+guid, 200)
	a.want("PUT /top/parent/open", 400)
	a.want("GET /top/children", 200, `"open"`, "hidden")
	meet(n...)
	b.want("GET /top/children", 200, `"open"`, "!hidden")
	b.want("GET /open/parent", 200, guid)
	b.want("DELETE /open/parent", 200)
	b.want("GET /open/parent", 404)
}

func TestOptionsOfCalls(t *testing.T) {
	n := world(t, "a", "b", "c")
	a, b, c := n[0], n[1], n[2]
	a.want("PUT /m?inviteOnly=true&defaultRole=MISSION_READONLY_SUBSCRIBER PK", 201)
	a.want("POST /m?allowDupe=true", 409)
	a.want("GET ?defaultRole=false", 200, `"data":[]`)
	a.want("GET /m/token", 201)
	a.want(`POST /m/invite [{"type":"userName","invitee":"c"},{"type":"other","invitee":"b"}]`, 400)
	a.want("GET /m/invitations", 200, `"data":[]`)
	a.want(`POST /m/invite [{"type":"userName","invitee":"b","role":{"type":"MISSION_SUBSCRIBER"}}]`, 200)
	a.want("POST /m/invite contacts=c", 200)
	meet(n...)
	c.want("GET /m/role", 200, "READONLY")
	b.want("PUT /m/subscription?uid=b&secago=60", 201, `"MISSION_SUBSCRIBER"`, "CREATE_MISSION")
	b.want("DELETE /m/subscription?uid=b", 200)
	b.want("GET /m", 200)
	b.want("DELETE /m/subscription?uid=b&disconnectOnly=false", 200)
	b.want("GET /m", 403)
	a.want("PUT /copy PK", 201)
	a.want("DELETE /m?deepDelete=true", 409)
	a.want("DELETE /copy", 200)
	a.want("DELETE /m?deepDelete=true", 200)
}
