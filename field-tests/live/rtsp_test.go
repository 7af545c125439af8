//go:build field

package live

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// Ten viewers ask for 600 kb/s each, over the link that also carries two nodes' messages.
func TestRTSPLeavesRoomForMessages(t *testing.T) {
	for _, c := range []struct{ kbps, least, most int }{{4000, 1, 5}, {256, 0, 0}} {
		t.Run(fmt.Sprint(c.kbps, "kbps"), func(t *testing.T) {
			const viewers = 10
			world := netns.New(t, linkemu.Scenario{Nodes: []string{"alpha", "bravo", "phone"}, Nets: []linkemu.Net{
				{Name: "air", Subnet: "10.79.0.0/24", Duplex: "half", Rate: float64(c.kbps) * 1000, DelayMS: 1},
			}})
			r := scenario.NewRig(t)
			box := func(name string) *scenario.Box {
				b := r.Alone(name, scenario.Binary(t), world.Addr(name, "air").String(), world.Node(name).Do)
				r.Prepare(b, "\n[calls]\ncameras = true\nrtsp = \"0.0.0.0\"\n")
				return b
			}
			a, b := box("alpha"), box("bravo")
			r.Found(a, "eagle", "alice")
			bob := r.Join(a, b, "bob")
			r.Start(a, "alice")
			r.Start(b, "bob")
			sent := 0
			text := func() time.Duration {
				r.Await("the text to be accepted", func() (bool, error) {
					_, err := a.API.Send(r.Step(), bob, "text")
					return err == nil, err
				})
				sent++
				start := time.Now()
				r.Await("the text", func() (bool, error) {
					inbox, err := b.API.Inbox(r.Step())
					return len(inbox) >= sent, err
				})
				return time.Since(start).Round(time.Millisecond)
			}
			text()
			t.Log("texts without video:", text(), text(), text())

			ffmpeg := func(at, format string, args ...any) *netns.Process {
				p, err := world.Node(at).Start(exec.Command("ffmpeg", strings.Fields(fmt.Sprintf(format, args...))...))
				r.Must(err)
				return p
			}
			gate := func() wire.Camera {
				var list wire.Cameras
				r.Must(a.API.Do(r.Step(), "GET", "/v1/cameras", nil, &list))
				return list.Cameras[0]
			}
			var tokens wire.CameraTokens
			r.Must(a.API.Do(r.Step(), "POST", "/v1/cameras", wire.NewCamera{Name: "gate"}, &tokens))
			ffmpeg("alpha", `-re -f lavfi -i testsrc=size=160x120:rate=15 -c:v libx264 -preset ultrafast -tune zerolatency -g 15 -b:v 600k -maxrate 600k
				-bufsize 100k -nal-hrd cbr -f rtsp -rtsp_transport tcp rtsp://camera:%s@127.0.0.1:8554/gate`, tokens.SendToken)
			r.Await("the camera", func() (bool, error) { return gate().RateBps > 550_000, nil })
			left := make(chan error, viewers)
			for range viewers {
				p := ffmpeg("phone", "-rtsp_transport tcp -i rtsp://camera:%s@%s:8554/gate -c copy -f null -", tokens.WatchToken, a.IP)
				go func() { left <- p.Wait(t.Context()) }()
			}
			start := time.Now()
			r.Await("the excess viewers to be refused", func() (bool, error) {
				n := gate().Viewers
				return n+len(left) == viewers && n <= c.most, nil
			})
			t.Log("settled after", time.Since(start).Round(time.Second))
			t.Log("texts with", gate().Viewers, "viewers:", text(), text(), text())
			if g := gate(); !g.Live || g.Viewers < c.least {
				t.Errorf("video that fits was closed: %+v", g)
			}
		})
	}
}
