package atak

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"outrider/atak/cot"
	"outrider/atak/internal/marti"
	"outrider/atak/mission"
	"outrider/field-tests/wait"
)

func TestEveryRouteIsInTheTableOfCalls(t *testing.T) {
	var got, want []string
	for _, c := range marti.Calls {
		if !strings.Contains(c.Pattern, mission.Prefix) {
			got = append(got, c.Pattern)
		}
	}
	for _, route := range Routes() {
		if !strings.Contains(route.Pattern, mission.Prefix) && route.Pattern != "POST /Marti/TracksKML" { // that one always refuses
			want = append(want, route.Pattern)
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("marti.Calls has %q, want %q", got, want)
	}
}

func TestUnsupportedParametersAreRefused(t *testing.T) {
	a := world(t, "alpha")[0].device("ANDROID-aa", "alpha")
	for _, c := range marti.Calls {
		for name := range strings.FieldsSeq(c.Refused) {
			a.want(strings.Replace(c.Pattern, "/Marti", "", 1)+"?"+name+"=1", nil, 400, name)
		}
	}
}

// uploadText uploads a file whose content is its name, and returns its hash.
func (d *device) uploadText(name, query string) string {
	d.t.Helper()
	d.want("POST /sync/upload?name="+name+"&"+query, []byte(name), 200, "")
	return hashOfText(name)
}

func hashOfText(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// awaitAnswer waits until a GET succeeds with a part in its answer, or without one that starts with !.
func (d *device) awaitAnswer(path, part string) {
	d.t.Helper()
	wait.NoError(d.t, path, func() error {
		code, answer, _ := d.http(d.cert, "GET", "/Marti"+path, "", nil)
		if word, not := strings.CutPrefix(part, "!"); code != 200 || strings.Contains(answer, word) == not {
			return fmt.Errorf("got %d %s, want %s", code, answer, part)
		}
		return nil
	})
}

func TestAudienceOfAnUpload(t *testing.T) {
	a, b, c := three(t)
	for request, want := range map[string]string{
		"missionupload?creatorUid=a":                  "",
		"upload?keywords=missionpackage":              "",
		"upload?Groups=Red&tool=private":              "",
		"upload?Groups=Red&tool=public&MissionName=m": "",
		"missionupload?keyword=missionpackage":        "bravo carol",
		"missionupload?Groups=Red&Groups=__ANON__":    "bravo carol",
		"missionupload?Groups=Red":                    "bravo",
		"upload?group=Red&tool=public":                "bravo",
	} {
		data, hash := zipped(t, request)
		a.want("POST /sync/"+request+"&filename=a.zip", data, 200, hash)
		for _, d := range []*device{b, c} {
			if got := strings.Contains(d.want("GET /sync/search?tool=public", nil, 200, ""), hash); got != strings.Contains(want, d.callsign) {
				t.Errorf("%s: %s lists it = %t, want it listed by %q", request, d.callsign, got, want)
			}
		}
	}
	a.want("POST /sync/upload?name=typo.txt&Groups=__ANON__,Blue", []byte("x"), 403, "no group of that name")
	c.want("GET /sync/search", nil, 200, "!typo")
}

func TestDefaultAudienceFollowsTheChannels(t *testing.T) {
	a, b, c := three(t)
	for name, body := range map[string]string{"form": "group=Red", "json": `{"groups":["Red"]}`} {
		a.http(a.cert, "POST", "/Marti/api/missions/"+name, "application/x-www-form-urlencoded", strings.NewReader(body))
		b.want("GET /api/missions/"+name, nil, 200, `["Red"]`)
	}
	var groups struct{ Data []channelRow }
	if err := json.Unmarshal([]byte(a.want("GET /api/groups/all", nil, 200, "Red")), &groups); err != nil {
		t.Fatal(err)
	}
	a.want("PUT /api/groups/activebits", []byte("[1]"), 400, "no channel")
	a.want("PUT /api/groups/activebits", fmt.Appendf(nil, "[%d]", groups.Data[2].Bitpos), 200, "")
	a.want("PUT /api/missions/m?group=__ANON__", nil, 201, `["Red"]`)
	hash := a.uploadText("a.txt", "tool=public")
	b.want("GET /api/files/"+hash, nil, 200, "a.txt")
	c.want("GET /api/files/"+hash, nil, 404, "")
	a.want("PUT /api/groups/activebits", []byte("[]"), 200, "")
	a.want("PUT /api/missions/n", nil, 400, "channels are off")
}

func TestFileMetadataAndSearch(t *testing.T) {
	a, b, _ := three(t)
	hash := a.uploadText("Map(1).txt", "Groups=Red&keywords=north,ridge&uid=u1&remarks=draft&latitude=48.5&mimetype=text/csv")
	a.uploadText("orders.txt", "tool=public")
	for query, want := range map[string]int{
		"": 2, "name=map(1)": 1, "Filename=^ord": 1, "keywords=north,ridge": 1, "keywords=north,south": 0, "keywords=missionpackage": 1, "uid=u1": 1,
		"remarks=draft": 1, "mimetype=csv": 1, "tool=other": 0, "stopTime=2020-01-01T00:00:00Z": 0, "startTime=2020-01-01T00:00:00Z": 2, "mission=m": 0,
	} {
		b.want("GET /sync/search?"+query, nil, 200, fmt.Sprint(`"resultCount":`, want))
	}
	b.want("GET /api/sync/search?hash="+hash, nil, 200, `"latitude":48.5`)
	b.want("GET /api/files/metadata?name=map", nil, 200, `"Groups":"Red"`)
	b.want("GET /api/files/metadata/count?missionPackage=true", nil, 200, `"data":1`)
	if got := b.want("GET /sync/content?uid=u1&offset=3&length=3", nil, 206, ""); got != "(1)" {
		t.Errorf("got the part %q, want (1)", got)
	}
	set := "PUT /api/sync/metadata/" + hash
	b.want(set+"/keywords", []byte(`["mine"]`), 403, "only the user who uploaded it")
	a.want(set+"/name", []byte("x"), 400, "can be set")
	a.want(set+"/expiration?expiration=5", nil, 400, "time to come")
	a.want(set+"/keywords", []byte(`["south"]`), 200, "")
	a.want(set+"/mimetype", []byte("text/plain"), 200, "")
	a.want(set+"/expiration?expiration=4000000000", nil, 200, "")
	b.want("GET /sync/search?keywords=south&mimetype=plain", nil, 200, `"EXPIRATION":"4000000000"`)
	b.want("GET /sync/search?keywords=north", nil, 200, `"resultCount":0`)
}

func TestExpiredFileIsHiddenAndWithdrawn(t *testing.T) {
	a, b, _ := three(t)
	hash := a.uploadText("a.txt", "Groups=Red")
	b.want("GET /sync/search", nil, 200, hash)
	expired := ItemDraft{To: "room:0", Space: "drawer/room", Key: hash, Body: []byte(`{"name":"a.txt","size":5,"meta":{"expires":5}}`)}
	if _, err := a.user.PutItem(t.Context(), expired); err != nil {
		t.Fatal(err)
	}
	b.want("GET /sync/search", nil, 200, "!"+hash)
	b.want("GET /sync/content?hash="+hash, nil, 404, "")
	a.uploadText("starts-a-round.txt", "")
	wait.Until(t, "the withdrawal", func() bool {
		items, _ := b.user.Items(t.Context(), expired.Space, hash)
		return items[0].Deleted
	})
}

func withAttachments(uid string, to cot.Element, hashes ...string) cot.Event {
	list, _ := json.Marshal(hashes)
	return made(uid, "a-h-G", "h-e", chatTime, cot.E("attachment_list", "hashes", string(list)), cot.E("marti").With(to))
}

func TestAttachmentsReachTheReadersOfTheirMarker(t *testing.T) {
	a, b, c := three(t)
	red := cot.E("dest", "group", "Red")
	confidential, received := zipped(t, "for alpha")
	c.offerTo(confidential, cot.E("dest", "callsign", "alpha"))
	a.takeOffer()
	early, late, unread := a.uploadText("early.jpg", ""), hashOfText("late.jpg"), a.uploadText("unread.jpg", "")
	a.send(withAttachments("tank", red, received, unread, early, late))
	b.awaitAnswer("/sync/content?hash="+early, "early.jpg")
	a.uploadText("late.jpg", "")
	b.awaitAnswer("/sync/content?hash="+late, "late.jpg")
	b.want("GET /sync/content?hash="+received, nil, 404, "")
	c.want("GET /sync/content?hash="+early, nil, 404, "")
	b.want("GET /sync/search?tool=public", nil, 200, `"resultCount":0`)
	b.want("GET /sync/search?hash="+unread, nil, 200, unread)
	a.send(withAttachments("tank", red, early))
	b.awaitAnswer("/sync/search?hash="+unread, "!"+unread)
	b.quiet("an offer", isOffer)

	a.want("PUT /api/missions/m?inviteOnly=true", nil, 201, "")
	a.want("PUT /api/missions/m/invite/group/Red", nil, 200, "")
	plan := a.uploadText("plan.jpg", "")
	a.send(withAttachments("bridge", cot.E("dest", "mission", "m"), plan))
	b.awaitAnswer("/sync/content?hash="+plan, "plan.jpg")
	b.want("GET /api/missions/m", nil, 200, `"attachments":["`+plan)
	b.want("DELETE /api/files/"+plan, nil, 409, "belongs to a mission")
	c.want("GET /sync/content?hash="+plan, nil, 404, "")
	c.want("GET /api/sync/search?mission=m", nil, 200, "!"+plan)
	a.want("DELETE /api/missions/m/contents?hash="+plan, nil, 200, "")
	sketch := a.uploadText("sketch.jpg", "")
	a.send(withAttachments("bridge", cot.E("dest", "mission", "m"), plan, sketch))
	b.awaitAnswer("/api/missions/m", "sketch.jpg")
	b.want("GET /api/missions/m", nil, 200, "!plan.jpg")
}

func TestContactsAndTeamInvitations(t *testing.T) {
	n := world(t, "alpha", "bravo", "carol")
	a := n[0].device("ANDROID-aa", "alpha")
	b := n[1].device("ANDROID-bb", "RAVEN")
	b.colour = "Blue"
	b.here(48, 11)
	a.awaitAnswer("/api/clientEndPoints", `"lastStatus":"Connected","role":"Team Member","team":"Blue"`)
	a.want("GET /api/clientEndPoints", nil, 200, `"callsign":"carol","lastEventTime":"1970-01-02T00:00:00.000Z","lastStatus":"Disconnected"`)
	a.want("GET /api/contacts/all?direction=DESCENDING", nil, 200, `[{"callsign":"RAVEN"`)
	if _, err := a.user.MakeGroup(t.Context(), "Red", []PersonID{b.user.self.ID}, ""); err != nil {
		t.Fatal(err)
	}
	a.awaitAnswer("/api/groups/all", "Red")
	for _, path := range []string{"clientEndPoints?secAgo=600", "clientEndPoints?showCurrentlyConnectedClients=true", "clientEndPoints?group=Red", "subscriptions/all?page=-1&limit=-1"} {
		if got := a.want("GET /api/"+path, nil, 200, "RAVEN"); strings.Contains(got, "carol") {
			t.Errorf("%s: got %s, want only RAVEN", path, got)
		}
	}
	a.want("GET /api/subscriptions/all?page=1&limit=1", nil, 200, `"data":[]`)

	a.want("PUT /api/missions/m?group=Red&inviteOnly=true", nil, 201, "")
	a.want("PUT /api/missions/m/invite/userName/carol", nil, 404, "add them to the room")
	a.want("PUT /api/missions/m/invite/team/Green", nil, 404, "")
	a.want("PUT /api/missions/m/invite/team/Blue", nil, 200, "")
	b.awaitAnswer("/api/missions/m", "Red")
	a.want("DELETE /api/missions/m/invite/team/Blue", nil, 200, "")
	b.want("GET /api/missions/m", nil, 403, "")
}

func TestVideoAliases(t *testing.T) {
	a, b, c := three(t)
	const feed = `<videoConnections><feed><protocol>rtsp</protocol><alias>Drone</alias><uid>%s</uid><address>10.0.0.9</address><port>554</port><path>live</path></feed></videoConnections>`
	a.want("POST /vcm", fmt.Appendf(nil, feed, "v1"), 200, "")
	c.want("GET /api/video/v1", nil, 200, "rtsp://10.0.0.9:554/live")
	a.want("POST /api/video?group=Red", []byte(`{"videoConnections":[{"uuid":"v1","feeds":[{"url":"https://cam.test/a.m3u8?k=1"}]}]}`), 200, "")
	b.want("GET /vcm", nil, 200, "<address>cam.test</address><port>-1</port><path>/a.m3u8?k=1</path>")
	b.want("GET /api/video?protocol=rtsp", nil, 200, "!v1")
	a.want("POST /vcm", fmt.Appendf(nil, feed, "v1"), 200, "") // it stays in Red
	c.want("GET /api/video", nil, 200, "!v1")
	c.want("PUT /api/video/v1", []byte("{}"), 404, "")
	b.want("DELETE /api/video/v1", nil, 200, "")
	a.want("GET /api/video/v1", nil, 404, "")
	a.want("POST /vcm", fmt.Appendf(nil, feed, a.srv.tag+"-gate"), 403, "your own password")
	a.waitText("Your video alias was not stored")
}

func TestFiltersOfEventsAndExports(t *testing.T) {
	a, b, _ := three(t)
	tank, spot := withAttachments("tank", cot.E("dest", "group", "Red")), made("spot", "b-m-p-s-m", "h-e", chatTime)
	tank.Point, spot.Point = cot.Point{Lat: 48, Lon: 179}, cot.Point{Lat: 48, Lon: 11}
	a.send(tank)
	a.send(spot)
	b.awaitAnswer("/api/cot/sa", "spot")
	for request, body := range map[string]string{
		"GET /api/cot/sa?left=170&right=-170&bottom=40&top=50": "", "GET /api/cot/sa?isFiltered=true": "", "POST /api/cot": `["tank","none"]`, "POST /ExportMissionKML": "groups=Red",
	} {
		if got := b.want(request, []byte(body), 200, "tank"); strings.Contains(got, "spot") {
			t.Errorf("%s: got %s, want only the tank", request, got)
		}
	}
	b.want("GET /api/cot/sa?left=1", nil, 400, "an area needs")
	b.want("POST /ExportMissionKML", []byte("format=gpx"), 400, "kml or kmz")
}
