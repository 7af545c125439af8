package calls

import (
	"testing"

	"outrider/field-tests/wait"
)

// sizes are how long the frames of both senders are, without the header in
// which the counter grows, and how many came of each length.
func sizes(payloads [][]byte) (of [2]map[int]int) {
	of = [2]map[int]int{{}, {}}
	for _, b := range payloads {
		if len(b) == 0 {
			continue
		}
		header := 1
		for _, field := range []byte{b[0] >> 4, b[0] & 15} { // RFC 9605, section 4.3
			if field >= 8 {
				header += int(field&7) + 1
			}
		}
		of[b[0]>>4&1][len(b)-header]++
	}
	return of
}

// steady checks that nothing can be read off the lengths of frames: both
// senders had beeps and silence, and all their frames are of one length.
func steady(t *testing.T, payloads [][]byte) {
	t.Helper()
	of := sizes(payloads)
	for sender, sizes := range of {
		if len(sizes) != 1 || sizes[sealedSize] < 50 {
			t.Errorf("sender %d: frames of %d lengths: %v", sender, len(sizes), sizes)
		}
	}
}

// sealedSize is that of the page's frames with the tag.
const sealedSize = 80 + 16

// A node that stands between the two chooses a key for bob only after it has
// seen his, so that both read the same digits, and changes the commitment to
// fit. Bob has kept the one that it rang with.
func TestC01CommitmentCannotBeChangedLater(t *testing.T) {
	late := `const theirs = Uint8Array.from('046b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c2964fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5'.match(/../g), (v) => parseInt(v, 16));
		const text = (b) => btoa(String.fromCharCode(...b)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
		const parse = JSON.parse;
		let fitting = null;
		JSON.parse = (s, f) => {
			const c = parse(s, f);
			if (c?.commit && c.state === 'ringing') {
				const bits = [...c.id].map((x) => 'abcdefghijklmnopqrstuvwxyz234567'.indexOf(x).toString(2).padStart(5, '0')).join('');
				const id = Uint8Array.from(bits.slice(0, 128).match(/.{8}/g), (v) => parseInt(v, 2));
				crypto.subtle.digest('SHA-256', new Uint8Array([...new TextEncoder().encode('outrider/v1/call-commit\0'), ...id, ...theirs])).then((d) => { fitting = text(new Uint8Array(d)); });
			}
			return c?.commit && c.state === 'accepted' && fitting ? { ...c, commit: fitting, ...(c.peer_key && { peer_key: text(theirs) }) } : c;
		};`
	alice, bob := pair(t, options{script: [2]string{"", late}})
	talking(alice, bob)
	bob.must(bob.WaitText("The other side’s key is not the one it had announced."))
	wait.Until(t, "alice's end", func() bool { _, ok := alice.report(); return !ok })
}
