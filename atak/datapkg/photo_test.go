package datapkg

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
)

const quick = `<event version="2.0" uid="pic-1" type="b-i-x-i" how="h-g-i-g-o" time="2026-03-01T12:00:00Z" start="2026-03-01T12:00:00Z" stale="2026-03-02T12:00:00Z">` +
	`<point lat="48" lon="11" hae="0" ce="1" le="1"/><detail/></event>`

// wrapped returns what the package around a file has, by the uid and path of each entry.
func wrapped(t *testing.T, name string, file []byte) map[string]string {
	t.Helper()
	var b, again bytes.Buffer
	for _, w := range []io.Writer{&b, &again} {
		if err := Wrap(w, "m1", name, bytes.NewReader(file), int64(len(file))); err != nil {
			t.Fatal(err)
		}
	}
	r := bytes.NewReader(b.Bytes())
	m, err := Check(r, r.Size())
	if err != nil || !bytes.Equal(b.Bytes(), again.Bytes()) {
		t.Fatalf("%q: %v, or it differs the second time", name, err)
	}
	out := map[string]string{}
	if err := Each(r, r.Size(), m, func(e Entry, r io.Reader) error {
		body, err := io.ReadAll(r)
		out[e.UID+" "+e.Path] = string(body)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestWrapTakesAnyFile(t *testing.T) {
	lines := strings.Repeat("<Placemark/>\n", 400_000) // packed, it would be refused for its ratio
	for name, entry := range map[string]string{"ao.kml": "ao.kml", `..\a:b/c?.txt`: "_a_b_c_.txt", "..": "file", strings.Repeat("ä", 120) + ".jpg": strings.Repeat("ä", 98) + ".jpg"} {
		if got := wrapped(t, name, []byte(lines)); len(got) != 1 || got[" 1/"+entry] != lines {
			t.Errorf("%q is not there as %q", name, entry)
		}
	}
}

func TestQuickPictureTravelsAsItsPhoto(t *testing.T) {
	for marker, want := range map[string]bool{quick: true, strings.Replace(quick, "b-i-x-i", "a-h-G", 1): false} {
		var b, file bytes.Buffer
		w := NewWriter(&b)
		if err := errors.Join(w.Add("pic-1.cot", "pic-1", strings.NewReader(marker)), w.Add("IMG.JPG", "pic-1", strings.NewReader("pixels")), w.Close(Manifest{UID: "u", Name: "n"})); err != nil {
			t.Fatal(err)
		}
		r := bytes.NewReader(b.Bytes())
		m, err := Check(r, r.Size())
		p, ok := Unwrap(r, r.Size(), m)
		if err != nil || ok != want {
			t.Fatalf("a quick picture: %v, %v", ok, err)
		}
		if !ok {
			continue
		}
		if err := p.Write(&file, r, r.Size()); err != nil || p.MediaType != "image/jpeg" || !strings.HasPrefix(file.String(), "pixels") {
			t.Fatalf("%+v: %q, %v", p, &file, err)
		}
		if got := wrapped(t, p.Name, file.Bytes()); got["pic-1 2/IMG.JPG"] != "pixels" || !strings.Contains(got["pic-1 1/marker.cot"], `type="b-i-x-i"`) {
			t.Errorf("%q", got)
		}
	}
}

func TestAnUndatedMarkerIsWrappedWithoutTheCurrentTime(t *testing.T) {
	marker := strings.ReplaceAll(quick, "2026-", "year-")
	file := "pixels" + marker + string([]byte{0, byte(len(marker))}) + markerSign
	if got := wrapped(t, "a.jpg", []byte(file)); !strings.Contains(got["pic-1 1/marker.cot"], `time="1970-01-01T`) {
		t.Errorf("%q", got)
	}
}

func FuzzWrap(f *testing.F) {
	f.Add("a.jpg", []byte("pixels"+quick+string([]byte{byte(len(quick) >> 8), byte(len(quick) & 0xff)})+markerSign))
	f.Add("", []byte("\xff\xff"+markerSign))
	f.Fuzz(func(t *testing.T, name string, file []byte) {
		if got := wrapped(t, name, file); len(got) == 0 {
			t.Error("the package is empty")
		}
	})
}

func TestRemarkedTrailerMakesAnotherQuickPicture(t *testing.T) {
	remarked := strings.Replace(quick, "<detail/>", "<detail><remarks>ford</remarks></detail>", 1)
	for marker, want := range map[string]string{quick: ">Reduced.<", remarked: "Reduced.</remarks>"} {
		full := bytes.NewReader(append([]byte("full"), trailer([]byte(marker))...))
		got := wrapped(t, "a.jpg", append([]byte("small"), RemarkedTrailer(full, full.Size(), "Reduced.")...))
		var all string
		for _, body := range got {
			all += body + "|"
		}
		kept := strings.Contains(all, "ford") == strings.Contains(marker, "ford")
		if len(got) != 2 || !kept || !strings.Contains(all, want) || !strings.Contains(all, "small|") {
			t.Errorf("package = %q, want the small image, and its marker with the old remarks and %q", got, want)
		}
	}
	if got := RemarkedTrailer(strings.NewReader("no marker here"), 14, "Reduced."); got != nil {
		t.Errorf("trailer of a plain photo = %q, want none", got)
	}
}
