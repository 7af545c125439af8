package week

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/jpeg"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
	"outrider/field-tests/exercise"
	"outrider/field-tests/takclient"
	"outrider/node"
	"outrider/node/api/wire"
)

// TestPictures sends photos of 8 megapixels over a radio with 10 % loss, and at 9.6 kb/s with 100 ms of keying.
// Node 0 sends, and node 1 reads. In the row "bridged", node 0 is on a LAN with node 2, which has
// the radio. In "mixed", node 0 reaches node 2 on a second, fast radio. PICTURES_SEED repeats a run.
func TestPictures(t *testing.T) {
	rows := map[string]struct {
		bps     int
		keying  time.Duration
		bridged bool
		limit   time.Duration
		play    func(*pictureUnit)
	}{
		"9.6k":    {9600, 100 * time.Millisecond, false, time.Minute, (*pictureUnit).playFastContact},
		"64k":     {64_000, 0, false, 10 * time.Second, (*pictureUnit).playRequest},
		"bridged": {64_000, 0, true, 10 * time.Second, (*pictureUnit).playRequest},
		"faster":  {64_000, 0, false, 10 * time.Second, (*pictureUnit).playFasterRadio},
		"expiry":  {64_000, 0, false, 10 * time.Second, (*pictureUnit).playExpiry},
		"no-copy": {64_000, 0, false, 10 * time.Second, (*pictureUnit).playNoCopy},
		"mixed":   {64_000, 0, false, 10 * time.Second, (*pictureUnit).playMixedRoom},
	}
	row, ok := rows[os.Getenv("PICTURES_ROW")]
	if !ok {
		for name := range rows {
			t.Run(name, func(t *testing.T) { inOwnProcess(t, "TestPictures", "PICTURES_ROW="+name) })
		}
		return
	}
	seed, err := strconv.ParseUint(os.Getenv("PICTURES_SEED"), 10, 64)
	if err != nil {
		seed = rand.Uint64()
	}
	t.Logf("PICTURES_SEED=%d", seed)
	command := exercise.Net{Name: "command", Nodes: []int{0, 1}, Radio: exercise.Radio{Bps: row.bps, Keying: row.keying, Loss: .1}}
	plan := exercise.Company{Nodes: 2, Seed: seed, TAK: true, Nets: []exercise.Net{command}}
	if row.bridged {
		plan.Nodes = 3
		plan.Nets[0].Nodes = []int{1, 2}
		plan.Nets = append(plan.Nets, exercise.Net{Name: "site", Nodes: []int{0, 2}})
	}
	if os.Getenv("PICTURES_ROW") == "mixed" {
		plan.Nodes = 3
		plan.Nets = append(plan.Nets, exercise.Net{Name: "fast", Nodes: []int{0, 2}, Radio: exercise.Radio{Bps: 1_000_000}})
	}
	photo := terrain(t, seed)
	inVirtualTime(t, func(t *testing.T, dir string, pool realTimePool, log *slog.Logger) {
		field, err := newCompany(t.Context(), dir, plan, pool, log)
		if err != nil {
			t.Fatal(err)
		}
		u := &pictureUnit{company: field.(*company), t: t, photo: photo, limit: row.limit, apis: make([]*wire.Client, plan.Nodes)}
		defer u.stopAll()
		u.listenForTAKFiles()
		u.deploy()
		row.play(u)
	})
}

// terrain returns a JPEG of 8 megapixels, with detail at every scale.
func terrain(t *testing.T, seed uint64) []byte {
	random := rand.New(rand.NewPCG(seed, 0))
	img := image.NewGray(image.Rect(0, 0, 3264, 2448))
	for y := range img.Rect.Dy() {
		for x := range img.Rect.Dx() {
			coarse := 50*math.Sin(float64(x)/190+float64(y)/310) + 25*float64((x/40*7+y/28*13)%5-2)/2
			img.Pix[y*img.Stride+x] = uint8(120 + coarse + float64(random.IntN(22)))
		}
	}
	var b bytes.Buffer
	if err := jpeg.Encode(&b, img, &jpeg.Options{Quality: 92}); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// firstChunkWithin allows for a file's first window of 16 chunks, after which their losses are repaired.
// That window takes five minutes at 9.6 kb/s.
const firstChunkWithin = 15 * time.Minute

type pictureUnit struct {
	*company
	t     *testing.T
	photo []byte
	limit time.Duration  // for a usable picture
	apis  []*wire.Client // by node, logged in

	usable []time.Duration // how long each picture took

	takFiles map[int]*memSocket // the HTTPS listeners for TAK devices, by node
	closers  []func()
}

func (u *pictureUnit) must(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

// listenForTAKFiles makes the nodes' file servers reachable, which those of a Squad are not.
func (u *pictureUnit) listenForTAKFiles() {
	u.takFiles = map[int]*memSocket{}
	for i, b := range u.w.boards {
		equip := b.adjustOptions
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			equip(o, l)
			files, listen := newMemSocket(), o.Around.ListenTAK
			u.takFiles[i] = files
			o.Around.ListenTAK = func(addr string) (net.Listener, error) {
				if strings.HasSuffix(addr, ":8443") {
					return files, nil
				}
				return listen(addr)
			}
		}
	}
}

func (u *pictureUnit) stopAll() {
	for _, closeDevice := range u.closers {
		closeDevice()
	}
	for i := range u.apis {
		_ = u.Stop(i, false) // it may not have started
	}
	time.Sleep(10 * time.Second) // closing TLS over a pipe can take 5 s
}

// await returns how long it took until ok held.
func (u *pictureUnit) await(what string, most time.Duration, ok func() bool) time.Duration {
	u.t.Helper()
	start := time.Now()
	for !ok() {
		if time.Since(start) > most {
			u.t.Fatalf("%s: not within %v", what, most)
		}
		time.Sleep(max(200*time.Millisecond, time.Since(start)/100))
	}
	return time.Since(start)
}

func (u *pictureUnit) start(i int) {
	api, err := u.Start(u.t.Context(), i)
	u.must(err)
	var session struct{ Token string }
	u.await("login", 3*time.Minute, func() bool {
		var health struct{ Enrolled bool }
		return api.Do(u.t.Context(), "GET", "/v1/health", nil, &health) == nil && health.Enrolled
	})
	u.must(api.Do(u.t.Context(), "POST", "/v1/session", wire.Login{User: exercise.Name(i), Password: userPassword}, &session))
	u.apis[i] = &wire.Client{HTTP: api.HTTP, Token: session.Token, Rooms: true}
}

// deploy enrols the nodes on a cable, where they exchange keys, and restarts them on their nets.
func (u *pictureUnit) deploy() {
	ctx := u.t.Context()
	u.must(u.Tune(exercise.Radio{}, func(int, int) bool { return true }))
	u.start(0)
	for i := 1; i < len(u.apis); i++ {
		var invited struct{ Link, Password string }
		request := object{"name": exercise.Name(i), "admin_password": adminPassword, "addrs": []string{"10.77.1.1:7410"}}
		u.must(u.apis[0].Do(ctx, "POST", "/v1/network/users", request, &invited))
		u.must(u.Join(ctx, i, invited.Link, invited.Password))
		u.start(i)
	}
	time.Sleep(time.Minute)
	u.must(u.apis[0].Do(ctx, "POST", "/v1/messages", object{"to": exercise.Name(1), "text": "radio check"}, nil))
	time.Sleep(time.Minute)
	u.stopAll()
	u.must(u.Deploy())
	for i := range u.apis {
		u.start(i)
	}
	time.Sleep(5 * time.Minute)
}

func (u *pictureUnit) connectTAK(i int) *takclient.Client {
	const stream = "127.0.0.1:8089"
	name := exercise.Name(i)
	request, err := wire.JSON("POST", "/v1/atak/clients", object{"name": name, "password": userPassword, "host": "127.0.0.1"})
	u.must(err)
	answer, err := u.apis[i].Send(u.t.Context(), request)
	u.must(err)
	defer answer.Body.Close()
	pkg, err := io.ReadAll(answer.Body)
	u.must(err)
	id, err := takclient.Import(pkg)
	u.must(err)
	c, err := takclient.Dial(u.t.Context(), takclient.Options{
		Identity: id, Stream: stream, HTTPS: "127.0.0.1:8443", UID: "ANDROID-" + name, Callsign: name,
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
			if addr == stream {
				return u.DialTAK(ctx, i)
			}
			return u.takFiles[i].dial(ctx)
		},
	})
	u.must(err)
	u.must(c.Position(48, 11.5))
	_, err = c.Marti(u.t.Context(), "GET", "sync/search", nil) // from this the node learns its own address
	u.must(err)
	ctx, stop := context.WithCancel(u.t.Context())
	u.closers = append(u.closers, stop, c.Close)
	go func() {
		for c.Ping(ctx) == nil { // the node closes an idle stream
			select {
			case <-ctx.Done():
			case <-time.After(30 * time.Second):
			}
		}
	}()
	return c
}

// file returns the newest message of a node that has a file of this name.
func (u *pictureUnit) file(at int, name string) wire.Message {
	var page wire.MessagePage
	u.must(u.apis[at].Do(u.t.Context(), "GET", "/v1/files", nil, &page))
	for _, m := range page.Messages {
		if m.File.Name == name {
			return m
		}
	}
	return wire.Message{File: &wire.File{}}
}

func (u *pictureUnit) wantUsable(how string, took time.Duration) {
	u.t.Helper()
	u.t.Logf("%s of %d bytes: usable after %.1f s", how, len(u.photo), took.Seconds())
	u.usable = append(u.usable, took)
	if most := unluckyFactor * u.limit; took > most {
		u.t.Errorf("%s took %v, want at most %v", how, took, most)
	}
}

// unluckyFactor allows for the tail of random loss: each repair that is lost again adds a round to
// one picture. The target applies to the median of a run.
const unluckyFactor = 3

func (u *pictureUnit) wantMedianOnTarget() {
	slices.Sort(u.usable)
	if median := u.usable[len(u.usable)/2]; median > u.limit {
		u.t.Errorf("the pictures were usable after %v, want a median of at most %v", u.usable, u.limit)
	}
}

// offered waits until a device is offered a file, and returns the photo and the marker in its package.
func (u *pictureUnit) offered(c *takclient.Client, name string, most time.Duration) (photo []byte, marker string) {
	ctx, cancel := context.WithTimeout(u.t.Context(), most)
	defer cancel()
	offer, err := c.Wait(ctx, name, func(e takclient.Received) bool { return strings.HasPrefix(e.Find("fileshare").Attr("filename"), name) })
	u.must(err)
	pkg, err := c.Fetch(ctx, offer)
	u.must(err)
	r := bytes.NewReader(pkg)
	m, err := datapkg.Check(r, r.Size())
	u.must(err)
	u.must(datapkg.Each(r, r.Size(), m, func(e datapkg.Entry, r io.Reader) error {
		data, err := io.ReadAll(r)
		if strings.HasSuffix(e.Path, ".cot") {
			marker = string(data)
		} else {
			photo = data
		}
		return err
	}))
	return photo, marker
}

// told waits until a device gets a chat text with all these parts, and returns it.
func (u *pictureUnit) told(c *takclient.Client, parts ...string) string {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), 5*time.Minute)
	defer cancel()
	e, err := c.Wait(ctx, fmt.Sprintf("a notice with %q", parts), func(e takclient.Received) bool {
		remarks := e.Find("remarks")
		return remarks != nil && !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(remarks.Text, part) })
	})
	u.must(err)
	return e.Find("remarks").Text
}

// share sends the photo as a Quick Pic to node 1.
func (u *pictureUnit) share(sender *takclient.Client) {
	marker := takclient.Event("picture-1", "b-i-x-i", "h-g-i-g-o", 24*time.Hour, cot.E("contact", "callsign", "RAVEN.1"))
	var pkg bytes.Buffer
	files := []datapkg.File{{Path: "a/marker.cot", Data: marker.XML()}, {Path: "b/ford.jpg", Data: u.photo}}
	u.must(datapkg.Make(&pkg, datapkg.Manifest{UID: takclient.NewID(), Name: "RAVEN.1"}, files))
	_, err := sender.Share(u.t.Context(), "RAVEN.1.zip", pkg.Bytes(), exercise.Name(1))
	u.must(err)
}

// quickPic sends a Quick Pic, checks that only its reduced copy arrives, and returns both devices.
func (u *pictureUnit) quickPic() (sender, reader *takclient.Client) {
	sender, reader = u.connectTAK(0), u.connectTAK(1)
	time.Sleep(2 * time.Minute)
	start := time.Now()
	u.share(sender)
	small, remarked := u.offered(reader, "ford-reduced.jpg", 10*time.Minute)
	took := time.Since(start)
	u.wantUsable("a Quick Pic", took)
	fmt.Println(exercise.FigureLine("quickpic/"+os.Getenv("PICTURES_ROW"), map[string]float64{"usable-s": took.Seconds()}))
	if c, err := jpeg.DecodeConfig(bytes.NewReader(small)); err != nil || c.Width < 320 {
		u.t.Errorf("the copy is %d pixels wide (%v), want at least 320", c.Width, err)
	}
	if !strings.Contains(remarked, `uid="picture-1"`) || !strings.Contains(remarked, "Reduced picture. For the full one, write #full ford.jpg") {
		u.t.Errorf("marker = %s, want the sender's, with a remark on how to get the full picture", remarked)
	}

	u.told(sender, "as a reduced copy")

	time.Sleep(2 * time.Minute)
	air := u.NetAirtime(0)
	time.Sleep(10 * time.Minute)
	u.t.Logf("airtime while the picture waits: %.1f %%", 100*(u.NetAirtime(0)-air).Minutes()/10)
	if m := u.file(1, "ford.jpg"); m.File.Have > 0 || m.ReasonCode != "file_on_request" {
		u.t.Errorf("unasked, the reader has %d bytes for the reason %q, want none and file_on_request", m.File.Have, m.ReasonCode)
	}
	if m := u.file(0, "ford.jpg"); m.State == "delivered" || m.ReasonCode != "file_on_request" {
		u.t.Errorf("the sender sees %s for the reason %q, want it undelivered and file_on_request", m.State, m.ReasonCode)
	}
	return sender, reader
}

func (u *pictureUnit) wantFull(reader *takclient.Client, most time.Duration) {
	start := time.Now()
	if full, _ := u.offered(reader, "ford.jpg", most); !bytes.Equal(full, u.photo) {
		u.t.Errorf("the full picture has %d bytes, want the %d that were sent", len(full), len(u.photo))
	}
	u.t.Logf("the full picture came after %.0f s", time.Since(start).Seconds())
	u.await("the sender's receipt", 10*time.Minute, func() bool {
		state := u.file(0, "ford.jpg").State
		return state == "delivered" || state == "read"
	})
}

// postPhotos uses the released route, whose photo follows unasked. The second copy has to overtake
// the first photo.
func (u *pictureUnit) postPhotos() {
	for _, name := range []string{"first", "second"} {
		path := fmt.Sprintf("/v1/photos?to=%s&name=%s.jpg", exercise.Name(1), name)
		answer, err := u.apis[0].Send(u.t.Context(), wire.Request{Method: "POST", Path: path, Type: "image/jpeg", Body: bytes.NewReader(u.photo), Size: int64(len(u.photo))})
		u.must(err)
		answer.Body.Close()
		u.wantUsable("the "+name+" photo", u.await("the copy", 10*time.Minute, func() bool {
			f := u.file(1, name+"-reduced.jpg").File
			return f.Complete && f.Reduced
		}))
		u.await("a part of the first photo", firstChunkWithin, func() bool { return u.file(1, "first.jpg").File.Have > 0 })
	}
	u.wantMedianOnTarget()
}

func (u *pictureUnit) playRequest() {
	sender, reader := u.quickPic()
	contact, err := reader.Wait(u.t.Context(), "the sender", func(e takclient.Received) bool { return e.Callsign() == exercise.Name(0) })
	u.must(err)
	write := func(text string) {
		u.must(reader.Chat(takclient.Somebody{UID: contact.UID, Callsign: contact.Callsign()}, takclient.NewID(), text))
	}
	write("#full bridge")
	u.told(reader, "Nothing to request: no such picture")
	write("#full Ford")
	u.t.Log(u.told(reader, "Requested “ford.jpg”", "from "+exercise.Name(0), "takes about"))
	took := u.await("the answer to the request", firstChunkWithin, func() bool { return u.file(1, "ford.jpg").File.Have > 0 })
	u.t.Logf("the picture began %.0f s after the request", took.Seconds())
	u.wantFull(reader, 30*time.Minute)
	u.told(sender, "Your full picture “RAVEN.1", "has reached "+exercise.Name(1))
	write("#full")
	u.told(reader, "“ford.jpg” has already arrived")
	u.postPhotos()
}

func (u *pictureUnit) playFastContact() {
	_, reader := u.quickPic()
	u.setInRange(func(int, int) bool { return true })
	u.wantFull(reader, 10*time.Minute)
	u.setInRange(func(int, int) bool { return false })
	time.Sleep(5 * time.Minute)
	u.postPhotos()
}

// playFasterRadio raises the channel's rate. It stays a radio, so the reader's node has to request the picture.
func (u *pictureUnit) playFasterRadio() {
	_, reader := u.quickPic()
	u.channels[0].Tune(exercise.Radio{Bps: 1_000_000}, func(int, int) bool { return true })
	u.wantFull(reader, time.Hour)
}

// playExpiry lets a picture expire that nobody requests, while its sender's device is away.
func (u *pictureUnit) playExpiry() {
	u.quickPic()
	expires := u.file(0, "ford.jpg").Expires
	u.stopAll()
	time.Sleep(time.Until(expires.Time) + time.Hour)
	u.start(0)
	u.t.Log(u.told(u.connectTAK(0), "Your full picture", "does not reach "+exercise.Name(1), "expired"))
}

// playNoCopy sends a photo that cannot be decoded.
func (u *pictureUnit) playNoCopy() {
	sender, reader := u.connectTAK(0), u.connectTAK(1)
	time.Sleep(2 * time.Minute)
	u.photo = u.photo[:200_000]
	u.share(sender)
	u.told(sender, "no reduced copy could be made")
	if !u.file(0, "ford.jpg").File.NotReduced {
		u.t.Error("the sender's message lacks not_reduced, want it")
	}
	u.wantFull(reader, 10*time.Minute)
}

// playMixedRoom shows that the fast reader's automatic request also brings the picture to the slow
// reader, and that texts overtake it there.
func (u *pictureUnit) playMixedRoom() {
	ctx := u.t.Context()
	var room wire.Room
	group := wire.NewRoom{RoomSettings: wire.RoomSettings{Title: new("Mixed")}, Group: true, Members: []string{exercise.Name(1), exercise.Name(2)}}
	u.must(u.apis[0].Do(ctx, "POST", "/v1/rooms", group, &room))
	time.Sleep(5 * time.Minute)
	path := "/v1/photos?name=ford.jpg&on_request=1&in=" + room.In
	answer, err := u.apis[0].Send(ctx, wire.Request{Method: "POST", Path: path, Type: "image/jpeg", Body: bytes.NewReader(u.photo), Size: int64(len(u.photo))})
	u.must(err)
	answer.Body.Close()
	if got := u.file(0, "ford.jpg").ReasonCode; got != "file_on_request" {
		u.t.Fatalf("the sender sees the reason %q, want file_on_request", got)
	}
	start := time.Now()
	u.await("the fast reader's picture", firstChunkWithin, func() bool { return u.file(2, "ford.jpg").File.Complete })
	u.t.Logf("the fast reader has it after %.0f s", time.Since(start).Seconds())
	u.await("a part at the slow reader", firstChunkWithin, func() bool { return u.file(1, "ford.jpg").File.Have > 0 })

	var text wire.Message
	u.must(u.apis[0].Do(ctx, "POST", "/v1/messages", object{"to": exercise.Name(1), "text": "moving"}, &text))
	took := u.await("the receipt for a text", 10*time.Minute, func() bool {
		u.must(u.apis[0].Do(ctx, "GET", "/v1/messages/"+text.ID, nil, &text))
		return text.State == "delivered"
	})
	u.t.Logf("a ROUTINE text is confirmed after %.1f s", took.Seconds())
	if u.file(1, "ford.jpg").File.Complete {
		u.t.Error("the picture arrived before the text was confirmed, want the text first")
	}
	u.await("the slow reader's picture", 30*time.Minute, func() bool { return u.file(1, "ford.jpg").File.Complete })
	u.t.Logf("the slow reader has it after %.0f s", time.Since(start).Seconds())
}
