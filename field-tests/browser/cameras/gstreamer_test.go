//go:build field

package cameras

import (
	"bytes"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
)

// webrtcbin is what GStreamer's WHIP and WHEP elements are built on. Debian has none of
// those, so this program runs a pipeline, prints its offer and reads the answer.
const webrtcbin = `
import gi, os, sys, time
for name in "Gst", "GstWebRTC", "GstSdp":
    gi.require_version(name, "1.0")
from gi.repository import Gst, GstSdp, GstWebRTC as W
Gst.init(None)
pipeline = Gst.parse_launch("webrtcbin name=rtc bundle-policy=max-bundle " + sys.argv[1])
rtc, out = pipeline.get_by_name("rtc"), pipeline.get_by_name("out")
def until(done):
    while not done():
        time.sleep(0.01)
def ask(signal, *args):
    promise = Gst.Promise.new()
    rtc.emit(signal, *args, promise)
    promise.wait()
    return promise
pipeline.set_state(Gst.State.PLAYING)
if out:
    rtc.emit("add-transceiver", W.WebRTCRTPTransceiverDirection.RECVONLY, Gst.Caps.from_string("application/x-rtp,media=video,encoding-name=VP8,payload=96,clock-rate=90000"))
    rtc.connect("pad-added", lambda _, pad: pad.link(pipeline.get_by_name("in").get_static_pad("sink")))
for pad in rtc.sinkpads:
    pad.get_property("transceiver").set_property("direction", W.WebRTCRTPTransceiverDirection.SENDONLY)
    until(pad.get_current_caps)
made = ask("create-offer", None)
reply = made.get_reply()
offer = reply.get_value("offer")
ask("set-local-description", offer)
until(lambda: rtc.get_property("ice-gathering-state") == W.WebRTCICEGatheringState.COMPLETE)
offer = rtc.get_property("local-description")
os.write(1, offer.sdp.as_text().encode())
os.close(1)
ask("set-remote-description", W.WebRTCSessionDescription.new(W.WebRTCSDPType.ANSWER, GstSdp.SDPMessage.new_from_text(sys.stdin.read())[1]))
for _ in range(20):
    until(lambda: out)
    frame = out.emit("try-pull-sample", 60 * Gst.SECOND).get_buffer()
    r, g, b = frame.extract_dup(0, 3)
    assert r > 200 and g < 60 and b < 60, (r, g, b)
os._exit(0)
`

// gstreamer connects a pipeline to a path of the node. It ends by itself when its sink
// "out" has got twenty red frames.
func gstreamer(t *testing.T, at rig.Person, path, token, pipeline string) (wait func() error) {
	cmd := exec.CommandContext(at.Ctx, "/usr/bin/python3", "-c", webrtcbin, pipeline)
	var said bytes.Buffer
	cmd.Stderr = &said
	in, err := cmd.StdinPipe()
	rig.Must(t, err)
	out, err := cmd.StdoutPipe()
	rig.Must(t, err)
	rig.Must(t, cmd.Start())
	t.Cleanup(func() {
		if _, _ = cmd.Process.Kill(), cmd.Wait(); t.Failed() {
			t.Log(said.String())
		}
	})
	offer, err := io.ReadAll(out)
	if err != nil || len(offer) == 0 {
		t.Fatalf("GStreamer makes no offer (%v): apt-get install gstreamer1.0-plugins-good gstreamer1.0-plugins-bad gstreamer1.0-nice python3-gi gir1.2-gst-plugins-bad-1.0", err)
	}
	ask, err := http.NewRequestWithContext(at.Ctx, http.MethodPost, strings.TrimSuffix(at.PageURL(), "/")+path, bytes.NewReader(offer))
	rig.Must(t, err)
	ask.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/sdp"}}
	res, err := http.DefaultClient.Do(ask)
	rig.Must(t, err)
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusCreated {
		t.Fatalf("%s %s (%v) for\n%s", res.Status, answer, err, offer)
	}
	_, err = in.Write(answer)
	rig.Must(t, err)
	rig.Must(t, in.Close())
	return cmd.Wait
}

func TestGStreamerSendsAndWatches(t *testing.T) {
	alice, tokens := gate(t)
	gstreamer(t, alice, tokens.WHIP, tokens.SendToken, `videotestsrc is-live=true pattern=red ! video/x-raw,width=640,height=360,framerate=15/1 !
		vp8enc deadline=1 keyframe-max-dist=30 ! rtpvp8pay pt=96 ! application/x-rtp,media=video,encoding-name=VP8,payload=96 ! rtc.
		audiotestsrc is-live=true ! audio/x-raw,rate=48000,channels=2 ! opusenc ! rtpopuspay pt=111 ! application/x-rtp,media=audio,encoding-name=OPUS,payload=111 ! rtc.`)
	alice.Until("sends VP8", "camera", "list")
	sees(alice, watch(alice), 640)
	rig.Must(t, gstreamer(t, alice, tokens.WHEP, tokens.WatchToken, `rtpvp8depay name=in ! vp8dec ! videoconvert ! video/x-raw,format=RGB ! appsink name=out sync=false async=false`)())
}
