package whip

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/media"
	"outrider/media/rtc"
	"outrider/media/rtc/rtctest"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/cameras"
	"outrider/store/keep"
)

const (
	whipPath = "/v1/cameras/gate/whip"
	whepPath = "/v1/cameras/gate/whep"
)

// A yard is a node's cameras behind their calls, with the camera "gate".
type yard struct {
	*testing.T
	*cameras.Cameras
	deps        cameras.Deps
	mux         http.ServeMux
	send, watch string
	barred, tcp atomic.Bool // of all users
}

var errBarred = errors.New("barred")

func newYard(t *testing.T) *yard {
	t.Parallel()
	dir, y := t.TempDir(), &yard{T: t}
	server := rtc.New(rtc.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0")})
	y.deps = cameras.Deps{Forwarder: server, Path: filepath.Join(dir, cameras.FileName), Shelf: keep.NewShelf(dir, filepath.Join(dir, "damaged")),
		May: func(identity.UserID) (bool, error) {
			if y.barred.Load() {
				return false, errBarred
			}
			return y.tcp.Load(), nil
		}}
	y.Cameras = cameras.New(true, y.deps)
	var wg sync.WaitGroup
	wg.Go(func() { _ = server.Run(t.Context()) })
	wg.Go(func() { _ = y.Cameras.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	wait.Until(y.T, "the server", func() bool {
		_, _, err := server.Play(t.Context(), "gate", media.Offer{})
		return errors.Is(err, media.ErrInvalid)
	})
	for pattern, call := range Calls(y.Cameras) {
		y.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if err := call(w, r); err != nil {
				e := &wire.Error{Status: http.StatusBadRequest}
				errors.As(err, &e)
				w.WriteHeader(e.Status)
			}
		})
	}
	var err error
	y.send, y.watch, err = y.Add("gate")
	y.must(err)
	return y
}

func (y *yard) must(err error) {
	y.Helper()
	if err != nil {
		y.Fatal(err)
	}
}

// ask makes a call that must have a status. header has names and values in turn.
func (y *yard) ask(status int, method, path, token, body string, header ...string) *httptest.ResponseRecorder {
	y.Helper()
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.RemoteAddr = "127.0.0.1:1"
	r.Header.Set("Content-Type", sdpType)
	r.Header.Set("Authorization", "Bearer "+token)
	for ; len(header) > 1; header = header[2:] {
		r.Header.Set(header[0], header[1])
	}
	if y.mux.ServeHTTP(w, r); w.Code != status {
		y.Fatalf("%s %s: %d, want %d", method, path, w.Code, status)
	}
	return w
}

func (y *yard) client(o rtctest.MemberOptions) (*rtctest.Member, string) {
	m, err := rtctest.NewMember(o)
	y.must(err)
	y.Cleanup(func() { _ = m.Close() })
	offer, err := m.Offer()
	y.must(err)
	return m, offer
}

// connect returns a client that is connected, and its session.
func (y *yard) connect(path, token string, o rtctest.MemberOptions) (*rtctest.Member, string) {
	m, offer := y.client(o)
	w := y.ask(201, "POST", path, token, offer)
	ctx, cancel := context.WithTimeout(y.Context(), time.Minute)
	defer cancel()
	y.must(m.Accept(ctx, w.Body.String()))
	return m, w.Header().Get("Location")
}

func (y *yard) gate() wire.Camera {
	list, err := y.List()
	y.must(err)
	return list.Cameras[0]
}

var (
	sender = rtctest.MemberOptions{Layers: 1, AudioSlots: -1}
	viewer = rtctest.MemberOptions{NoVoice: true, AudioSlots: 1, VideoSlots: 1}
)

func TestWHIPInWHEPOut(t *testing.T) {
	y := newYard(t)
	_, offer := y.client(viewer)
	y.ask(409, "POST", whepPath, y.watch, offer)
	camera, _ := y.connect(whipPath, y.send, sender)
	var got [2]atomic.Int32
	o := viewer
	o.Got = func(p rtctest.Packet) {
		if p.Video && bytes.Equal(p.Payload, []byte{0, 7}) {
			got[0].Add(1)
		} else if string(p.Payload) == "sound" {
			got[1].Add(1)
		}
	}
	_, watching := y.connect(whepPath, y.watch, o)
	flows := func() bool {
		y.must(errors.Join(camera.Show(rtctest.Low, []byte{0, 7}), camera.Say([]byte("sound"), rtctest.Silent)))
		return got[0].Load() > 5 && got[1].Load() > 5
	}
	wait.Until(y.T, "picture and sound", flows)
	if c := y.gate(); !c.Live || c.Sealed || c.Video != "VP8" || !c.Audio || c.Viewers != 1 {
		t.Errorf("%+v", c)
	}
	_, offer = y.client(rtctest.MemberOptions{NoVoice: true, AudioSlots: 1, VideoSlots: 1, H264: true})
	y.ask(400, "POST", whepPath, y.watch, offer)

	camera, sending := y.connect(whipPath, y.send, sender) // it comes back from another address; the viewer stays
	got[0].Store(0)
	got[1].Store(0)
	wait.Until(y.T, "picture and sound again", flows)

	const fragment = "application/trickle-ice-sdpfrag"
	y.ask(204, "GET", sending, y.send, "")
	y.ask(204, "PATCH", sending, y.send, "a=end-of-candidates\r\n", "Content-Type", fragment)
	y.ask(422, "PATCH", sending, y.send, "a=ice-ufrag:new\r\n", "Content-Type", fragment, "If-Match", `"*"`)
	y.ask(401, "DELETE", sending, "", "")
	y.ask(200, "DELETE", sending, y.send, "")
	y.ask(404, "DELETE", sending, y.send, "")
	y.ask(404, "GET", watching, y.watch, "")
}

func TestTokensHaveOneRightAndAreKeptNowhere(t *testing.T) {
	y := newYard(t)
	others, _, err := y.Add("roof")
	y.must(err)
	_, offer := y.client(sender)
	for _, token := range []string{"", y.watch, others, y.send + "A"} {
		if w := y.ask(401, "POST", whipPath, token, offer); w.Header().Get("WWW-Authenticate") != "Bearer" {
			t.Error(w.Header())
		}
	}
	y.ask(401, "POST", whepPath, y.send, offer)
	y.ask(401, "POST", "/v1/cameras/none/whip", "", offer)
	y.ask(415, "POST", whipPath, y.send, offer, "Content-Type", "text/plain")
	y.ask(413, "POST", whipPath, y.send, offer+strings.Repeat("a=x\r\n", rtc.MaxOffer/5))
	y.ask(400, "POST", whipPath, y.send, "v=0\r\n")
	y.ask(204, "GET", whipPath, y.send, "")
	y.ask(404, "GET", "/v1/cameras/gate/sessions/zz", y.send, "")
	if y.deps.Forwarder.Listening() {
		t.Error("a refused offer has left the port open")
	}

	raw, err := os.ReadFile(y.deps.Path)
	if err != nil || bytes.Contains(raw, []byte(y.send)) || bytes.Contains(raw, []byte(y.watch)) {
		t.Errorf("%v: %s", err, raw)
	}
	y.must(cameras.New(true, y.deps).Admit("gate", y.send, cameras.Send)) // after a restart
	if err := cameras.New(false, y.deps).Admit("gate", y.send, cameras.Send); !errors.Is(err, cameras.ErrOff) {
		t.Errorf("with cameras off: %v", err)
	}

	y.connect(whipPath, y.send, sender)
	y.must(y.Remove("gate"))
	y.ask(401, "POST", whipPath, y.send, offer)
	wait.Until(y.T, "closed ports", func() bool { return !y.deps.Forwarder.Listening() })
}

func TestNamesAndNumberOfCameras(t *testing.T) {
	y := newYard(t)
	for name, want := range map[string]error{"": cameras.ErrName, "../x": cameras.ErrName, "Gate": cameras.ErrName, strings.Repeat("a", 33): cameras.ErrName, "gate": cameras.ErrExists} {
		if _, _, err := y.Add(name); !errors.Is(err, want) {
			t.Errorf("%q: %v", name, err)
		}
	}
	for n := 1; n <= cameras.MaxCameras; n++ {
		if _, _, err := y.Add(strings.Repeat("a", n)); (err != nil) != (n == cameras.MaxCameras) {
			t.Errorf("camera %d: %v", n+1, err)
		}
	}
}

func TestC04PolicyHoldsForPicturesThatAreOpen(t *testing.T) {
	y := newYard(t)
	y.connect(whipPath, y.send, sender)
	_, offer := y.client(viewer)
	show := func() (media.Answer, error) {
		return y.Show(t.Context(), identity.UserID{1}, "gate", media.Offer{SDP: offer, Loopback: true})
	}
	for range 10 {
		_, err := show()
		y.must(err)
	}
	if c := y.gate(); c.Viewers != 8 {
		t.Errorf("one user has %d pictures", c.Viewers)
	}
	y.must(y.Remove("gate"))
	send, _, err := y.Add("gate")
	y.must(err)
	camera, _ := y.connect(whipPath, send, sender)
	for _, rule := range []*atomic.Bool{&y.tcp, &y.barred} {
		m, offer := y.client(viewer)
		answer, err := y.Show(t.Context(), identity.UserID{1}, "gate", media.Offer{SDP: offer, Loopback: true})
		y.must(err)
		if strings.Contains(answer.SDP, " udp ") == y.tcp.Load() {
			t.Errorf("TCP only: %v\n%s", y.tcp.Load(), answer.SDP)
		}
		y.must(m.Accept(t.Context(), answer.SDP))
		rule.Store(true)
		wait.Until(y.T, "the end of the picture", func() bool { return camera.Say([]byte{1}, 0) == nil && y.gate().Viewers == 0 })
	}
	if _, err := show(); !errors.Is(err, errBarred) || !y.gate().Live {
		t.Errorf("%v, %+v", err, y.gate())
	}
}
