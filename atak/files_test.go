package atak

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
)

func (u *fakeUser) SendTyped(ctx context.Context, to ConversationID, f File, once string, r io.Reader) (MessageID, error) {
	if u.stall.Load() {
		<-ctx.Done()
		return "", ctx.Err()
	}
	b, err := io.ReadAll(r)
	if err != nil {
		return "", err
	}
	f.Size, f.Complete = int64(len(b)), true
	return u.send(to, once, Message{Kind: Package, File: f}, b)
}

func (u *fakeUser) Files(_ context.Context, in ConversationID) ([]Message, error) {
	return u.filter(func(m *fakeMessage) bool { return m.Kind == Package && m.Group.In == in })
}

func (d *device) want(request string, body []byte, status int, part string) string {
	d.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	code, answer, _ := d.http(d.cert, method, "/Marti"+path, "application/octet-stream", bytes.NewReader(body))
	if word, not := strings.CutPrefix(part, "!"); code != status || strings.Contains(answer, word) == not {
		d.t.Errorf("%s: %s: %d %.300s", d.callsign, request, code, answer)
	}
	return answer
}

// three are devices of three users, of whom the first two are in the room Red.
func three(t *testing.T) (a, b, c *device) {
	n := world(t, "alpha", "bravo", "carol")
	if _, err := n[0].user.MakeGroup(t.Context(), "Red", []PersonID{n[1].user.self.ID}, ""); err != nil {
		t.Fatal(err)
	}
	n[0].mesh.mu.Lock()
	all := &fakeGroup{in: everybodyIn}
	n[0].mesh.groups = append(n[0].mesh.groups, all)
	n[0].mesh.change(all, GroupChange{Title: "Everybody", Add: slices.Collect(maps.Keys(n[0].mesh.users))})
	n[0].mesh.mu.Unlock()
	a, b, c = n[0].device("ANDROID-aa", "alpha"), n[1].device("ANDROID-bb", "bravo"), n[2].device("ANDROID-cc", "carol")
	for _, d := range []*device{a, b, c} {
		d.quiet("an offer", isOffer)
	}
	return a, b, c
}

func isOffer(e cot.Event) bool { return e.Type == "b-f-t-r" }

func (d *device) offerTo(data []byte, dest ...cot.Element) {
	hash := fmt.Sprintf("%x", sha256.Sum256(data))
	d.want("POST /sync/upload?name=ao&keywords=missionpackage&CreatorUid="+d.uid, data, 200, `"Name":"ao.zip"`) // as iTAK does
	e := d.offer(hash, "", len(data), "")
	e.UID, e.Detail = newUID(), append(e.Detail[:2], cot.E("marti").With(dest...))
	d.send(e)
}

func (d *device) takeOffer() string {
	d.t.Helper()
	return d.want("GET /sync/content?hash="+new(d.waitType("b-f-t-r")).Find("fileshare").Attr("sha256"), nil, 200, "")
}

func TestPackagesForAGroupAndForEverybody(t *testing.T) {
	a, b, c := three(t)
	red, redHash := zipped(t, "red")
	all, _ := zipped(t, "all")
	a.offerTo(red, cot.E("dest", "group", "Red"))
	if b.takeOffer() != string(red) {
		t.Error("the group got another")
	}
	a.offerTo(all)
	if b.takeOffer() != string(all) || c.takeOffer() != string(all) {
		t.Error("everybody got another")
	}
	c.want("GET /sync/content?hash="+redHash, nil, 404, "")
	c.offerTo(all, cot.E("dest", "group", "Red"))
	c.waitText("no group or room of that name")
}

func TestPackagesOnTheServer(t *testing.T) {
	a, b, c := three(t)
	data, hash := zipped(t, "for all")
	red, redHash := zipped(t, "for red")
	const search = "GET /sync/search?keywords=missionpackage&tool=public"
	a.want("POST /sync/missionupload?filename=ao.zip", data, 200, hash)
	a.want("POST /sync/missionupload?filename=red.zip&groups=Red", red, 200, redHash)
	b.want(search, nil, 200, "!ao.zip") // an upload without a group may be for one person
	a.want("PUT /api/sync/metadata/"+hash+"/tool", []byte("public"), 200, "")
	a.want("PUT /api/sync/metadata/"+redHash+"/tool", []byte("public"), 200, "")
	b.want(search, nil, 200, `"resultCount":2`)
	c.want(search, nil, 200, "!red.zip")
	c.want("GET /sync/content?hash="+redHash, nil, 404, "")
	c.want("GET /sync/"+hash+"/metadata", nil, 200, `"SubmissionUser":"alpha"`)
	c.want("GET /sync/content?hash="+hash, nil, 200, string(data))
	c.quiet("an offer", isOffer)
	c.want("DELETE /sync/delete?hash="+hash, nil, 403, "only the user who uploaded it")
	a.want("DELETE /sync/delete?hash="+hash, nil, 200, "")
	c.want(search, nil, 200, `"resultCount":0`)
}

// An entry is another node's word: its bytes must have its hash, and be harmless.
func TestDrawerGivesOnlyWhatItNames(t *testing.T) {
	a, b, _ := three(t)
	data, hash := zipped(t, "x")
	slip := bytes.ReplaceAll(data, []byte("9405/9405.cot"), []byte("../../etc/eve"))
	slipHash := fmt.Sprintf("%x", sha256.Sum256(slip))
	for _, key := range []string{hash, slipHash} {
		if _, err := a.user.PutItem(t.Context(), ItemDraft{To: "room:0", Space: "drawer/room", Key: key, Body: fmt.Appendf(nil, `{"name":"ao.zip","size":%d}`, len(data))}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := a.user.SendTyped(t.Context(), "room:0", File{Name: "ao.zip"}, "", bytes.NewReader(slip)); err != nil {
		t.Fatal(err)
	}
	b.want("GET /sync/content?hash="+hash, nil, 503, "try again")
	b.want("GET /sync/content?hash="+slipHash, nil, 400, "leads out")
}

func TestQuickPictureIsAPhotoInThePageAndAMarkerOnTheDevice(t *testing.T) {
	a, b, _ := three(t)
	marker := made("pic-1", "b-i-x-i", "h-g-i-g-o", chatTime)
	var data bytes.Buffer
	w := datapkg.NewWriter(&data)
	if err := errors.Join(w.Add("pic-1.cot", "pic-1", bytes.NewReader(marker.XML())), w.Add("bridge.jpg", "pic-1", strings.NewReader("pixels")), w.Close(datapkg.Manifest{UID: "u", Name: "n"})); err != nil {
		t.Fatal(err)
	}
	a.offerTo(data.Bytes(), cot.E("dest", "callsign", "bravo"))
	got := strings.NewReader(b.takeOffer())
	if m, err := datapkg.Check(got, got.Size()); err != nil || !slices.Equal(m.Entries, []datapkg.Entry{{Path: "1/marker.cot", UID: "pic-1"}, {Path: "2/bridge.jpg", UID: "pic-1"}}) {
		t.Errorf("%+v, %v", m, err)
	}
	if files, _ := b.user.Files(t.Context(), ""); len(files) != 1 || files[0].File.Name != "bridge.jpg" || files[0].File.MediaType != "image/jpeg" {
		t.Errorf("the page has %+v", files)
	}
	a.waitType("b-f-t-a")
}

func TestMissionOnTheStream(t *testing.T) {
	a, b, c := three(t)
	a.want("PUT /api/missions/m?group=Red", nil, 201, "")
	b.want("PUT /api/missions/m/subscription?uid="+b.uid, nil, 201, "")
	to := cot.E("marti").With(cot.E("dest", "mission", "m"))
	tank := made("tank", "a-h-G", "h-e", chatTime, cot.E("contact", "callsign", "TANK"), to)
	a.send(tank)
	b.wait("the marker", func(e cot.Event) bool { return e.UID == "tank" && e.Find("marti") == nil })
	b.want("GET /api/cot/xml/tank", nil, 200, "TANK")
	b.want("GET /ExportMissionKML?format=kmz", nil, 200, "doc.kml")
	c.want("GET /api/cot/xml/tank", nil, 404, "")
	c.send(tank)
	c.waitText("It is not in the mission")

	orders := a.want("POST /sync/upload?name=orders.txt", []byte("hold"), 200, "")
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte("hold")))
	a.want("PUT /api/missions/m/contents", []byte(`{"hashes":["`+hash+`"]}`), 200, "orders.txt")
	b.wait("word of the file "+orders, func(e cot.Event) bool { return e.Type == "t-x-m-c" && bytes.Contains(e.XML(), []byte("<hash>"+hash)) })

	chat := a.chat("", "1", "to the mission")
	chat.Detail = append(chat.Detail, to)
	a.send(chat)
	b.waitText("to the mission")

	a.want("POST /TracksKML", nil, 403, "export it")
}

// Behind a forwarded port a device reaches the node under another address than the node's own.
func TestOfferNamesTheAddressThatTheDeviceUses(t *testing.T) {
	a, b, _ := three(t)
	tr := &http.Transport{TLSClientConfig: b.tls(b.cert)}
	defer tr.CloseIdleConnections()
	_, files := b.srv.Addrs()
	req, err := http.NewRequest("GET", "https://"+files.String()+"/Marti/api/version/config", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Host = "gate.test:18443"
	resp, err := tr.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	data, _ := zipped(t, "x")
	a.offerTo(data, cot.E("dest", "callsign", "bravo"))
	if got := new(b.waitType("b-f-t-r")).Find("fileshare").Attr("senderUrl"); !strings.HasPrefix(got, "https://gate.test:18443/Marti/") {
		t.Error(got)
	}
}
