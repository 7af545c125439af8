package chatcmd

import (
	"strings"
	"testing"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func TestMediaTypes(t *testing.T) {
	for name, want := range map[string]string{
		"photo.jpg": "image/jpeg", "PHOTO.JPEG": "image/jpeg", "map.pdf": "application/pdf", "route.gpx": "application/gpx+xml", "a.unknownending": octetStream, "maps.tar.xyzzy": octetStream,
	} {
		if got := mediaTypeOf(name, []byte{0, 1, 2, 0xff}); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
	if got := mediaTypeOf("photo", []byte("\x89PNG\r\n\x1a\n")); got != "image/png" {
		t.Errorf("a picture without an ending is %s", got)
	}
}

func TestATextInAnOldCodePageIsNamed(t *testing.T) {
	a := &cli.App{In: strings.NewReader("meet at the\nGr\xfcne Br\xfccke\n")}
	err := sendText(t.Context(), a, "bravo", []string{"-"}, textFlags{})
	if err == nil || !strings.Contains(err.Error(), "line 2 has the byte 0xfc") || !strings.Contains(err.Error(), "UTF-8") {
		t.Error(err)
	}
}

func TestGistOfWhatIsNotShown(t *testing.T) {
	for typ, want := range map[string]string{"file": "file", "location": "position", "text": "message"} {
		m := wire.Message{Type: typ, Withheld: "convoy"}
		if got := gist(m); got != "["+want+" withheld by the policy of group convoy]" {
			t.Errorf("%s: %s", typ, got)
		}
	}
	if got := gist(wire.Message{Type: "text", Text: new(string), ReasonCode: "burned"}); got != "[burned]" {
		t.Error(got)
	}
}

func TestFileListSaysWhatHoldsAFile(t *testing.T) {
	var out strings.Builder
	showFiles(&cli.App{Out: &out}, []wire.Message{
		{State: "delivered", File: &wire.File{Name: "map", Total: 10}, ReasonCode: "file_no_space", Reason: "the file waits for 40 MB", Hint: "free space"},
		{State: "delivered", File: &wire.File{Name: "plan", Total: 10}, ReasonCode: "file_underway", Reason: "parts are on the way"},
	})
	got := out.String()
	if want := "\nmap: the file waits for 40 MB\n  free space\n"; !strings.HasSuffix(got, want) || strings.Count(got, "waits for space") != 1 {
		t.Errorf("list = %q, want one file that waits for space, and at the end %q", got, want)
	}
}
