//go:build field

package calls

import (
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/wait"
)

// loosened is a node that asks the browser for a codec that follows what is
// said: variable, silent in pauses, and telling how loud it is.
const loosened = `const ask = window.fetch;
	window.fetch = async (url, o) => {
		const r = await ask(url, o);
		if (!String(url).endsWith('/media')) return r;
		const { sdp } = await r.json();
		return new Response(JSON.stringify({ sdp: sdp.replace(/a=fmtp:111 .*/g, 'a=fmtp:111 usedtx=1;stereo=1;maxaveragebitrate=96000\r\na=extmap:1 urn:ietf:params:rtp-hdrext:ssrc-audio-level') }));
	};`

// Alice has Chromium as it was before 141, bob a Firefox of before 128 that
// wants a touch of the page before it plays; the node asks both for a codec that
// tells more. They hear each other, and the node learns nothing from lengths.
func TestC01OlderBrowsersAndANodeThatAsksForMore(t *testing.T) {
	shy := `delete RTCRtpTransceiver.prototype.setCodecPreferences;
		window.shy = true; window.played = 0;
		const play = HTMLMediaElement.prototype.play;
		HTMLMediaElement.prototype.play = function () { return window.shy ? Promise.reject(new DOMException('touch first', 'NotAllowedError')) : (window.played++, play.call(this)); };`
	alice, bob := pair(t, options{script: [2]string{loosened + `delete window.RTCRtpScriptTransform;`, loosened + shy}})
	talking(alice, bob)
	heard(t, 100, alice, bob)
	bob.do(`(window.shy = false, true)`)
	bob.must(bob.Click("#call-mute")) // and silence is as long and as frequent as speech
	wait.Until(t, "the loudspeaker to be asked again", func() bool {
		n, err := browser.Eval[int](bob.Page, `window.played`)
		return err == nil && n > 0
	})
	shared.payloads(t)
	a, _ := alice.report()
	heardMuted := func() bool { r, _ := alice.report(); return r.Opened > a.Opened+100 }
	wait.Until(t, "silence", heardMuted)
	of := shared.payloads(t)
	steady(t, of)
	if n := sizes(of); n[1][sealedSize] < n[0][sealedSize]*3/4 {
		t.Errorf("%d frames of silence beside %d of speech", n[1][sealedSize], n[0][sealedSize])
	}
	hangUp(alice, bob)
}

// A browser that does not keep the rate sends what fits and no other frame, and
// the call ends with the reason.
func TestC01BrowserThatDoesNotKeepTheRate(t *testing.T) {
	varies := `const set = RTCPeerConnection.prototype.setRemoteDescription;
		RTCPeerConnection.prototype.setRemoteDescription = function (d) { return set.call(this, { ...d, sdp: d.sdp.replace(/cbr=1;maxaveragebitrate=.*/g, 'maxaveragebitrate=96000') }); };`
	alice, bob := pair(t, options{script: [2]string{varies, ""}})
	talking(alice, bob)
	alice.must(alice.WaitText("This browser is too old to encrypt calls."))
	wait.Until(t, "the end at bob", func() bool { _, ok := bob.report(); return !ok })
	for sender, sizes := range sizes(shared.payloads(t)) {
		if len(sizes) > 1 {
			t.Errorf("sender %d: frames of %d lengths: %v", sender, len(sizes), sizes)
		}
	}
}
