package node

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// An ffmpegRun counts the red pixels that it writes.
type ffmpegRun struct {
	t      *testing.T
	red    atomic.Int64
	ended  atomic.Bool
	stderr bytes.Buffer // may be read once it has ended
}

func (f *ffmpegRun) Write(b []byte) (int, error) {
	for p := b; len(p) >= 3; p = p[3:] {
		if p[0] > 200 && p[1] < 60 && p[2] < 60 {
			f.red.Add(1)
		}
	}
	return len(b), nil
}

func startFFmpeg(t *testing.T, args string) *ffmpegRun {
	f, cmd := &ffmpegRun{t: t}, exec.CommandContext(t.Context(), "ffmpeg", strings.Fields("-v error "+args)...)
	cmd.Stdout, cmd.Stderr = f, &f.stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = cmd.Wait()
		f.ended.Store(true)
	}()
	return f
}

// publishRTSP has noise in its picture, so that frames need several packets.
func publishRTSP(t *testing.T, url string) *ffmpegRun {
	return startFFmpeg(t, `-re -f lavfi -i color=red:160x120:rate=15,noise=c0s=20 -re -f lavfi -i sine -c:v libx264 -preset ultrafast
		-tune zerolatency -g 5 -pix_fmt yuv420p -c:a aac -ar 8000 -f rtsp -rtsp_transport tcp `+url)
}

// playRTSP writes a pixel for each frame. It tries UDP first, as most players do.
func playRTSP(t *testing.T, url string) *ffmpegRun {
	return startFFmpeg(t, "-fpsprobesize 0 -threads 1 -i "+url+" -vf scale=1:1 -pix_fmt rgb24 -flush_packets 1 -f rawvideo -")
}

func (f *ffmpegRun) until(what string, holds func() bool) {
	f.t.Helper()
	wait.Until(f.t, what, func() bool { return holds() || f.ended.Load() })
	if f.ended.Load() {
		f.t.Fatalf("ffmpeg ended before %s: %s", what, &f.stderr)
	}
}

func (f *ffmpegRun) sees() {
	f.t.Helper()
	want := f.red.Load() + 5
	f.until("red frames", func() bool { return f.red.Load() >= want })
}

func (f *ffmpegRun) ends(saying string) {
	f.t.Helper()
	wait.Until(f.t, "ffmpeg to end", f.ended.Load)
	if !strings.Contains(f.stderr.String(), saying) {
		f.t.Errorf("ffmpeg does not say %q: %s", saying, &f.stderr)
	}
}

// videoURLs builds the addresses from the XML list as ATAK does, and compares the JSON routes.
func (d takDevice) videoURLs(t *testing.T) (urls []string) {
	get := func(path string, decode func([]byte, any) error, out any) {
		if status, body := d.call(t, d.node.cfg.ATAK.ListenHTTPS, path, ""); status != http.StatusOK || decode([]byte(body), out) != nil {
			t.Fatalf("%s: %d %s", path, status, body)
		}
	}
	var old struct {
		Feeds []struct {
			UID      string `xml:"uid"`
			Protocol string `xml:"protocol"`
			Address  string `xml:"address"`
			Port     int    `xml:"port"`
			Path     string `xml:"path"`
		} `xml:"feed"`
	}
	type connection struct{ Feeds []struct{ URL string } }
	var list struct{ VideoConnections []connection }
	get("/Marti/vcm", xml.Unmarshal, &old)
	get("/Marti/api/video", json.Unmarshal, &list)
	for i, f := range old.Feeds {
		var one connection
		get("/Marti/api/video/"+f.UID, json.Unmarshal, &one)
		url := fmt.Sprintf("%s://%s:%d%s", f.Protocol, f.Address, f.Port, f.Path)
		if one.Feeds[0].URL != url || list.VideoConnections[i].Feeds[0].URL != url {
			t.Errorf("%s is %v and %v in JSON", url, one, list)
		}
		urls = append(urls, url)
	}
	return urls
}

func TestRTSPVideoForTAKClients(t *testing.T) {
	tier.Needs(t, "ffmpeg")
	cfg := withBridge(t)
	cfg.ATAK.ListenEnroll, cfg.Calls.Cameras, cfg.Calls.RTSP = freeAddr(t), true, freeAddr(t)
	home, _, _ := founded(t)
	var server *api.Server
	node := upWith(t, home, cfg, func(n *Node) { n.onServe = func(s *api.Server) { server = s } })
	operator := logInAs(t, server, persona{kind: httpd.Operator})
	var tokens wire.CameraTokens
	operator.must(t, "POST /v1/cameras", wire.NewCamera{Name: "gate"}, &tokens)
	operator.must(t, "POST /v1/cameras", wire.NewCamera{Name: "yard"}, nil)
	address := func(token string) string {
		return fmt.Sprintf("rtsp://camera:%s@127.0.0.1:%d/gate", token, tokens.RTSPPort)
	}
	startCamera := func() *ffmpegRun {
		wait.Until(t, "the RTSP port", func() bool {
			c, err := net.Dial("tcp", cfg.Calls.RTSP)
			return err == nil && c.Close() == nil
		})
		camera := publishRTSP(t, address(tokens.SendToken))
		camera.until("the camera is live", func() bool { return operator.sees(t, "GET /v1/cameras", "H264") })
		return camera
	}
	enrol := func(name string, roles ...string) (*apiClient, takDevice) {
		operator.must(t, "POST /v1/network/users", wire.NewUser{Name: name, Roles: roles, Here: true, Password: alicePassword, AdminPassword: adminPassword}, nil)
		user := logInAs(t, server, persona{name: name, kind: httpd.Member})
		return user, newTAKDevice(t, node, user)
	}
	camera := startCamera()
	program := playRTSP(t, address(tokens.WatchToken))
	if _, guest := enrol("visitor", "guest"); len(guest.videoURLs(t)) > 0 {
		t.Error("a guest is given cameras")
	}
	_, device := enrol("stays")
	saved := device.videoURLs(t)[0]
	publishRTSP(t, saved).ends("401")
	publishRTSP(t, address(tokens.WatchToken)).ends("401")
	playRTSP(t, strings.Replace(saved, "/gate", "/yard", 1)).ends("401")

	for name, end := range map[string]func(*testing.T, *apiClient){
		"signed-out": func(t *testing.T, user *apiClient) { user.must(t, "DELETE /v1/credentials", nil, nil) },
		"locked":     func(t *testing.T, user *apiClient) { user.must(t, "POST /v1/lock", nil, nil) },
		"revoked": func(t *testing.T, _ *apiClient) {
			operator.must(t, "POST /v1/network/revocations", wire.AdminCall{Kind: "user", Who: "revoked", AdminPassword: adminPassword}, nil)
		},
		"no-video": func(t *testing.T, _ *apiClient) {
			operator.must(t, "POST /v1/configs", wire.NewConfig{
				Group: "dark", Members: []string{"no-video"}, Settings: map[string]string{"video": "off"}, Push: true, AdminPassword: adminPassword,
			}, nil)
		},
	} {
		user, device := enrol(name)
		t.Run(name, func(t *testing.T) {
			url := device.videoURLs(t)[0] + "?tcp"
			player := playRTSP(t, url)
			player.sees()
			end(t, user)
			player.ends("")
			playRTSP(t, url).ends("401")
		})
	}
	program.sees()

	node.must(node.down())
	camera.ends("")
	node = upWith(t, reopened(t, home), cfg, func(n *Node) { n.onServe = func(s *api.Server) { server = s } })
	operator = logInAs(t, server, persona{kind: httpd.Operator})
	camera = startCamera()
	stream, err := node.connected(device.cert)
	node.must(err)
	defer stream.Close()
	player := playRTSP(t, saved)
	player.sees()
	operator.must(t, "DELETE /v1/cameras/gate", nil, nil)
	player.ends("")
	camera.ends("")
}

func TestRTSPIsOffByDefault(t *testing.T) {
	cfg := withBridge(t)
	cfg.ATAK.ListenEnroll, cfg.Calls.Cameras = freeAddr(t), true
	node, server := upWithAPI(t, cfg)
	var tokens wire.CameraTokens
	logInAs(t, server, persona{kind: httpd.Operator}).must(t, "POST /v1/cameras", wire.NewCamera{Name: "gate"}, &tokens)
	urls := newTAKDevice(t, node, logInAs(t, server, persona{name: aliceName, kind: httpd.Member})).videoURLs(t)
	if _, on := cfg.RTSPAddr(); on || tokens.RTSPPort != 0 || len(urls) > 0 {
		t.Errorf("on %v, port %d, list %v", on, tokens.RTSPPort, urls)
	}
}

func TestOnlyWHIPAndWHEPAnswerCORS(t *testing.T) {
	cfg := onLoopback(t)
	cfg.Calls.Cameras = true
	_, server := upWithAPI(t, cfg)
	var tokens wire.CameraTokens
	logInAs(t, server, persona{kind: httpd.Operator}).must(t, "POST /v1/cameras", wire.NewCamera{Name: "x"}, &tokens)
	page := logInAs(t, server, persona{name: aliceName, kind: httpd.Member})
	page.header.Set("Origin", "https://player.example")
	page.header.Set("Sec-Fetch-Site", "cross-site")
	for _, route := range server.Routes() {
		method, path := requestFor(route.Pattern)
		if path != tokens.WHIP && path != tokens.WHEP && path != "/v1/cameras/x/sessions/x" {
			if w := page.call(route.Pattern, nil); w.Code != http.StatusForbidden || w.Header().Get("Access-Control-Allow-Origin") != "" {
				t.Errorf("%s: %d %v", route.Pattern, w.Code, w.Header())
			}
			continue
		}
		if method == http.MethodOptions {
			continue
		}
		w := page.call("OPTIONS "+path, nil)
		if h := w.Header(); w.Code != http.StatusOK || h.Get("Access-Control-Allow-Origin") != "*" ||
			!strings.Contains(h.Get("Access-Control-Allow-Methods"), method) || !strings.Contains(h.Get("Access-Control-Allow-Headers"), "Authorization") {
			t.Errorf("preflight of %s: %d %v", route.Pattern, w.Code, h)
		}
		if w := page.call(route.Pattern, nil); errorCode(w) != "bad_token" || w.Header().Get("Access-Control-Allow-Origin") != "*" {
			t.Errorf("%s with a user's session: %d %v", route.Pattern, w.Code, w.Header())
		}
	}
	page.header.Set("Authorization", "Bearer "+tokens.WatchToken)
	if h := page.must(t, "GET "+tokens.WHEP, nil, nil).Header(); !strings.Contains(h.Get("Access-Control-Expose-Headers"), "Location") {
		t.Error(h)
	}
}
