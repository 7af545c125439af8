package cameras

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) { rig.Main(m) }

// gate returns alice at a node with a camera.
func gate(t *testing.T) (rig.Person, wire.CameraTokens) {
	bin := scenario.Binary(t) // building it is not on the test's time
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	r := scenario.NewRig(t).Patient(5 * time.Minute)
	box := r.Blank("alpha", bin, "127.0.0.1")
	calls := fmt.Sprintf("\n[calls]\nlisten = \"127.0.0.1:%d\"\n", r.Ports(1)[0])
	r.Prepare(box, calls)
	r.Found(box, "eagle", "alice")
	rig.Must(t, box.Up(ctx))
	alice := rig.Person{Box: box, User: "alice", TB: t, Ctx: ctx}
	alice.Refused("cameras are off", "camera", "add", "gate")

	box.Kill()
	rig.Must(t, box.Configure("lan", calls+fmt.Sprintf("cameras = true\nrtsp = \"127.0.0.1:%d\"\n", r.Ports(1)[0])))
	rig.Must(t, box.Up(ctx))
	var tokens wire.CameraTokens
	rig.Must(t, json.Unmarshal([]byte(alice.Run("--json", "camera", "add", "gate")), &tokens))
	return alice, tokens
}

// watch opens the camera on the page.
func watch(alice rig.Person) rig.Screen {
	s := alice.Phone()
	s.Tap(`a[href="#/more"]`, "")
	s.Tap(`a[href="#/devices"]`, "")
	s.Tap("#more-cameras", "not end-to-end encrypted")
	s.Shows(".cameras", "Not end-to-end encrypted")
	s.Tap("#cameras-list button", "Watch")
	s.Shows("dialog:has(#camera-picture)", "Not end-to-end encrypted")
	return s
}

// sees waits for twenty more frames, and then for a picture of a width whose middle is red.
func sees(alice rig.Person, s rig.Screen, width int) {
	alice.TB.Helper()
	const frames = `document.querySelector('#camera-picture').getVideoPlaybackQuality().totalVideoFrames`
	last, moved := rig.Eval[int](s, frames), 0
	alice.Poll(fmt.Sprint("a moving red picture of width ", width), func() (bool, error) {
		now := rig.Eval[int](s, frames)
		last, moved = now, moved+max(now-last, 0)
		return moved > 20 && rig.Eval[bool](s, fmt.Sprintf(`(() => {
			const video = document.querySelector('#camera-picture'), c = new OffscreenCanvas(9, 9).getContext('2d');
			c.drawImage(video, 0, 0, 9, 9);
			const [r, g, b] = c.getImageData(4, 4, 1, 1).data;
			return video.videoWidth === %d && r > 200 && g < 60 && b < 60;
		})()`, width)), nil
	})
}

// publish sends a red picture with a moving edge, in two layers. Its rate is
// set: on a busy machine Chromium takes its own delays for a full link.
const publish = `(async (path, token) => {
	const canvas = Object.assign(document.createElement('canvas'), { width: 640, height: 360 }), c = canvas.getContext('2d');
	let n = 0;
	setInterval(() => { c.fillStyle = 'red'; c.fillRect(0, 0, 640, 360); c.fillStyle = 'white'; c.fillRect(n++ %% 600, 0, 40, 40); }, 66);
	const pc = new RTCPeerConnection({ bundlePolicy: 'max-bundle' }), [track] = canvas.captureStream().getTracks();
	track.contentHint = 'motion';
	const { sender } = pc.addTransceiver(track, { direction: 'sendonly', sendEncodings: [{ rid: 'l', scaleResolutionDownBy: 2 }, { rid: 'h' }] });
	window.high = (active) => {
		const p = Object.assign(sender.getParameters(), { degradationPreference: 'maintain-resolution' });
		p.encodings[1].active = active;
		return sender.setParameters(p).then(() => true);
	};
	await pc.setLocalDescription();
	const headers = { Authorization: 'Bearer ' + token, 'Content-Type': 'application/sdp' };
	const answer = await fetch(path, { method: 'POST', headers, body: pc.localDescription.sdp });
	await pc.setRemoteDescription({ type: 'answer', sdp: (await answer.text()).replace(/a=rtpmap:(\d+) VP8.*\r\n/, '$&a=fmtp:$1 x-google-min-bitrate=900\r\n') });
	await high(true);
	window.end = async () => (await fetch(answer.headers.get('Location'), { method: 'DELETE', headers })).status;
	return answer.status;
})(%q, %q)`

func TestCameraIsWatchedOnThePage(t *testing.T) {
	alice, tokens := gate(t)
	alice.Until("gate: not sending; not end-to-end encrypted", "camera", "list")
	camera := alice.Page(browser.PageOptions{})
	start := func() {
		if status := rig.Eval[int](camera, fmt.Sprintf(publish, tokens.WHIP, tokens.SendToken)); status != 201 {
			t.Fatalf("WHIP: %d", status)
		}
	}
	start()
	s := watch(alice)
	sees(alice, s, 640)
	s.Judge("camera")
	if out := alice.Until("1 watching; not end-to-end encrypted", "camera", "list"); !strings.Contains(out, "sends VP8") {
		t.Error(out)
	}
	rig.Eval[bool](camera, "high(false)") // a real decoder follows the change of layers
	sees(alice, s, 320)
	rig.Eval[bool](camera, "high(true)")
	sees(alice, s, 640)

	if status := rig.Eval[int](camera, "end()"); status != 200 {
		t.Errorf("DELETE: %d", status)
	}
	s.Shows("#camera-status", "Not streaming")
	start()
	sees(alice, s, 640)

	// An RTSP camera takes over. It states its parameter sets only in the session description.
	ffmpeg := exec.CommandContext(alice.Ctx, "ffmpeg", strings.Fields(fmt.Sprintf(`-re -f lavfi -i color=red:160x120:rate=15 -c:v libx264
		-profile:v baseline -tune zerolatency -g 15 -pix_fmt yuv420p -f rtsp -rtsp_transport tcp rtsp://camera:%s@127.0.0.1:%d/gate`, tokens.SendToken, tokens.RTSPPort))...)
	rig.Must(t, ffmpeg.Start())
	t.Cleanup(func() { _ = ffmpeg.Wait() })
	sees(alice, s, 160)

	visitor := alice
	visitor.User = "visitor"
	_, err := alice.CLI(alice.Ctx, scenario.AdminPassword+"\n"+scenario.UserPassword+"\n",
		"user", "add", visitor.User, "--here", "--guest", "--admin-password-file", "-", "--password-file", "-")
	rig.Must(t, err)
	guest := visitor.Phone()
	guest.Tap(`a[href="#/more"]`, "")
	guest.Tap(`a[href="#/status"]`, "")
	guest.Tap(`a[href="#/mesh"]`, "")
	guest.Shows(".page.mesh", "Your role does not allow")
	guest.Tap(`a[href="#/more"]`, "")
	guest.Tap(`a[href="#/devices"]`, "")
	guest.Tap("#more-cameras", "not end-to-end encrypted")
	guest.Shows(".cameras", "Guests cannot watch")

	alice.Admin("config", "push", "default", "--video", "off")
	alice.Until("0 watching", "camera", "list")
	s.Shows("#camera-status", "default")
}
