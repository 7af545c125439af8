package pictures

import (
	"bytes"
	"context"
	"errors"
	"image"
	"image/jpeg"
	"io"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/memory"
	"outrider/mesh/steer"
	"outrider/node/chat"
)

type path struct {
	chat.Transfers
	rateBps    uint64
	canRequest bool
}

func (p path) PathOfFiles(identity.Conversation) (uint64, bool, error) {
	return p.rateBps, p.canRequest, nil
}

func (path) Request(context.Context, chat.MessageID) (chat.Message, error) {
	return chat.Message{}, nil
}

const place = "48.137N 11.575E"

// noisy returns a JPEG that compresses badly, with a comment that says where it was taken.
func noisy(t *testing.T, width, height int) []byte {
	img := image.NewGray(image.Rect(0, 0, width, height))
	rand.NewChaCha8([32]byte{}).Read(img.Pix)
	var b bytes.Buffer
	if err := jpeg.Encode(&b, img, &jpeg.Options{Quality: 60}); err != nil {
		t.Fatal(err)
	}
	return slices.Concat(b.Bytes()[:2], []byte{0xff, 0xfe, 0, byte(2 + len(place))}, []byte(place), b.Bytes()[2:])
}

// send returns the draft that reaches chat, and checks that the file does so unchanged.
func send(t *testing.T, p Plan, d chat.FileDraft, file []byte) (sent chat.FileDraft) {
	t.Helper()
	_, err := p.Send(t.Context(), func(ctx context.Context, d chat.FileDraft, r io.Reader) (chat.Message, error) {
		sent = d
		got, err := io.ReadAll(r)
		if !bytes.Equal(got, file) {
			t.Errorf("chat got %d bytes, want the file's %d", len(got), len(file))
		}
		return chat.Message{}, err
	}, d, bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return sent
}

func TestCopyAndHoldFollowThePath(t *testing.T) {
	file, plain := noisy(t, 800, 600), chat.FileDraft{Name: "a.jpg", MediaType: "image/jpeg"} // about 220 kB
	burning, scheduled, video := plain, plain, plain
	burning.Burn, scheduled.Rule.Way, video.MediaType = time.Minute, steer.OnlyByStick, "video/mp4"
	slow := path{rateBps: 9600, canRequest: true}
	for _, c := range []struct {
		name                   string
		path                   path
		draft                  chat.FileDraft
		file                   []byte
		onRequest, copy, waits bool
	}{
		{"slow", slow, plain, file, true, true, true},
		{"unasked", slow, plain, file, false, true, false},
		{"under a minute", path{rateBps: 64_000, canRequest: true}, plain, file, true, true, false},
		{"fast radio", path{rateBps: 1_000_000, canRequest: true}, plain, file, true, false, false},
		{"no radio", path{canRequest: true}, plain, file, true, false, false},
		{"earlier release", path{rateBps: 9600}, plain, file, true, true, false},
		{"burns", slow, burning, file, true, true, false},
		{"own schedule", slow, scheduled, file, true, false, false},
		{"video", slow, video, file, true, false, false},
		{"small", slow, plain, noisy(t, 200, 150), true, false, false},
		{"cut off", slow, plain, file[:100_000], true, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := send(t, For(c.path, c.draft, c.onRequest), c.draft, c.file)
			if (d.ReducedCopy != "") != c.copy || d.OnRequest != c.waits {
				t.Fatalf("copy of %d bytes, on request %t; want a copy: %t, and %t", len(d.ReducedCopy), d.OnRequest, c.copy, c.waits)
			}
			if !c.copy {
				return
			}
			_, err := jpeg.Decode(strings.NewReader(d.ReducedCopy))
			if err != nil || len(d.ReducedCopy) > maxCopyBytes || strings.Contains(d.ReducedCopy, place) {
				t.Errorf("copy of %d bytes (%v), want a JPEG of at most %d without metadata", len(d.ReducedCopy), err, maxCopyBytes)
			}
		})
	}
}

func TestPictureWithoutACopyIsMarked(t *testing.T) {
	file := noisy(t, 800, 600)[:100_000] // it cannot be decoded
	for _, c := range []struct {
		mediaType     string
		rateBps, want uint64
	}{
		{"image/jpeg", 9600, minBytes},
		{"image/webp", 64_000, 40_000},
		{"image/jpeg", 0, 0},
		{"video/mp4", 9600, 0},
	} {
		d := chat.FileDraft{Name: "a", MediaType: c.mediaType}
		if got := send(t, For(path{rateBps: c.rateBps}, d, true), d, file).ReduceFromBytes; got != c.want {
			t.Errorf("%s at %d b/s needs a copy from %d bytes, want %d", c.mediaType, c.rateBps, got, c.want)
		}
	}
}

func TestOnePictureIsDecodedOnce(t *testing.T) {
	d := chat.FileDraft{Name: "a.jpg", MediaType: "image/jpeg", ContentID: "hash"}
	file, decoded := noisy(t, 800, 600), 0
	var recent Recent
	for _, canRequest := range []bool{true, true, false} { // the last copy needs another trailer
		plan := For(path{rateBps: 9600, canRequest: canRequest}, d, true)
		plan.Recent = &recent
		plan.Trailer = func(*io.SectionReader, bool) []byte { decoded++; return nil }
		if got := send(t, plan, d, file); got.ReducedCopy == "" || got.OnRequest != canRequest {
			t.Errorf("copy of %d bytes, on request %t; want a copy, and %t", len(got.ReducedCopy), got.OnRequest, canRequest)
		}
	}
	if decoded != 2 {
		t.Errorf("decoded %d times, want 2", decoded)
	}
}

func TestOnlyJPEGAndPNGAreDecoded(t *testing.T) {
	for head, want := range map[string]bool{
		"\xff\xd8\xff\xe0": true, "\x89PNG\r\n\x1a\n": true,
		"RIFF\x00\x00\x00\x00WEBP": false, "\x00\x00\x00\x18ftypheic": false, "\x00\x00\x00\x18ftypisom": false, "": false,
	} {
		in, err := NewBuffer()
		if err != nil {
			t.Fatal(err)
		}
		defer in.Close()
		if err := in.Fill(t.Context(), strings.NewReader(head), 100); err != nil {
			t.Fatal(err)
		}
		if got := decodesInProcess(in); got != want {
			t.Errorf("a file that begins with %q is decoded = %t, want %t", head, got, want)
		}
	}
}

func TestBrokenUploadSendsNothing(t *testing.T) {
	d, broken := chat.FileDraft{MediaType: "image/jpeg"}, errors.New("broken")
	_, err := For(path{rateBps: 9600}, d, true).Send(t.Context(), nil, d, io.MultiReader(strings.NewReader("part"), iotest.ErrReader(broken)))
	if !errors.Is(err, broken) {
		t.Errorf("got %v, want the body's error", err)
	}
}

func TestOnASmallBoard(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer memory.SetCap(math.MaxInt64)
	memory.SetCap(256 << 20)
	d := chat.FileDraft{Name: "a.jpg", MediaType: "image/jpeg"}
	plan := For(path{rateBps: 9600}, d, false)
	if send(t, plan, d, noisy(t, 3264, 2448)).ReducedCopy == "" {
		t.Error("8 megapixels got no copy, want one")
	}

	release, err := memory.TryHold(memory.MaxHold()) // leaves less than the file needs
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	synctest.Test(t, func(t *testing.T) {
		got := send(t, plan, d, make([]byte, 20<<20))
		if got.ReducedCopy != "" {
			t.Errorf("without memory: a copy of %d bytes, want the file alone", len(got.ReducedCopy))
		}
		if got.ReduceFromBytes != minBytes {
			t.Errorf("without memory: it needs a copy from %d bytes, want %d", got.ReduceFromBytes, minBytes)
		}
	})
}
