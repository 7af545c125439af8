//go:build field

package cameras

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
)

// The options of ffmpeg are those of the handbook.
func TestFFmpegSendsH264(t *testing.T) {
	ffmpeg := cmp.Or(os.Getenv("FFMPEG"), "ffmpeg")
	if out, _ := exec.Command(ffmpeg, "-hide_banner", "-muxers").Output(); !bytes.Contains(out, []byte(" whip ")) {
		t.Fatal("ffmpeg 8 or later is missing; get it with: micromamba create -p DIR -c conda-forge 'ffmpeg>=8', and set FFMPEG=DIR/bin/ffmpeg")
	}
	alice, tokens := gate(t)
	cmd := exec.Command(ffmpeg, append(strings.Fields(`-hide_banner -nostats -re -f lavfi -i color=red:640x360:rate=15 -re -f lavfi -i sine=440
		-c:v libx264 -profile:v baseline -tune zerolatency -g 30 -pix_fmt yuv420p -c:a libopus -ar 48000 -ac 2 -f whip -authorization`),
		tokens.SendToken, strings.TrimSuffix(alice.PageURL(), "/")+tokens.WHIP)...)
	var said bytes.Buffer
	cmd.Stderr = &said
	keys, err := cmd.StdinPipe()
	rig.Must(t, err)
	rig.Must(t, cmd.Start())
	t.Cleanup(func() {
		if _, _ = cmd.Process.Kill(), cmd.Wait(); t.Failed() {
			t.Log(said.String())
		}
	})
	alice.Until("sends H264", "camera", "list")
	s := watch(alice)
	sees(alice, s, 640)
	s.Tap("dialog button", "Play the sound")
	alice.Poll("the tone", func() (bool, error) {
		return rig.Eval[bool](s, `(async () => {
			const [track] = document.querySelector('#camera-picture').srcObject.getAudioTracks();
			const frames = new MediaStreamTrackProcessor({ track }).readable.getReader(), { value } = await frames.read(), samples = new Float32Array(value.numberOfFrames);
			value.copyTo(samples, { planeIndex: 0, format: 'f32-planar' });
			frames.cancel();
			return Math.max(...samples) > 0.05;
		})()`), nil
	})
	_, err = keys.Write([]byte("q"))
	rig.Must(t, err)
	rig.Must(t, cmd.Wait())
	if out := alice.Run("camera", "list"); !strings.Contains(out, "not sending") {
		t.Errorf("ffmpeg has ended its session, and the node says: %s", out)
	}
}
