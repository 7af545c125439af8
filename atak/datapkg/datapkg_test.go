package datapkg

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/tier"
)

const manifest = `<MissionPackageManifest version="2"><Configuration><Parameter name="uid" value="6b1e"/><Parameter name="name" value="ao"/></Configuration>` +
	`<Contents><Content ignore="false" zipEntry="9405/9405.cot"><Parameter name="uid" value="9405"/></Content></Contents></MissionPackageManifest>`

// pack makes a zip file of names and contents in turn.
func pack(t testing.TB, parts ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for i := 0; i < len(parts); i += 2 {
		header := &zip.FileHeader{Name: parts[i]}
		if len(parts[i+1]) > 1000 { // starting a compressor is slow
			header.Method = zip.Deflate
		}
		w, err := z.CreateHeader(header)
		if err == nil && !strings.HasSuffix(parts[i], "/") {
			_, err = io.WriteString(w, parts[i+1])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func check(b []byte) (Manifest, error) { return Check(bytes.NewReader(b), int64(len(b))) }

func TestL03DataPackage(t *testing.T) {
	m, err := check(pack(t, "9405/", "", "manifest/MANIFEST.XML", manifest, "9405/9405.cot", "<event/>"))
	if err != nil || m.UID != "6b1e" || m.Name != "ao" || len(m.Entries) != 1 || m.Entries[0].UID != "9405" {
		t.Fatalf("%+v, %v", m, err)
	}
	var b bytes.Buffer
	if err := Make(&b, m, []File{{"certs/a.p12", []byte("key")}}, "onReceiveDelete", "true"); err != nil {
		t.Fatal(err)
	}
	if again, err := check(b.Bytes()); err != nil || again.Name != "ao" || again.Entries[0].Path != "certs/a.p12" {
		t.Errorf("%+v, %v", again, err)
	}
	if Make(io.Discard, m, []File{{"../x", nil}}) == nil || Make(io.Discard, Manifest{}, nil) == nil {
		t.Error("an unsafe package was made")
	}
}

// Packages as Windows and simple tools write them.
func TestL03LoosePackagesAreTaken(t *testing.T) {
	for name, b := range map[string][]byte{
		"a manifest in ASCII":          pack(t, ManifestName, `<?xml version='1.0' encoding='ASCII'?>`+manifest, "9405/9405.cot", "x"),
		"backslashes between folders":  pack(t, `MANIFEST\manifest.xml`, strings.Replace(manifest, "/9405.cot", `\9405.cot`, 1), `9405\9405.cot`, "x"),
		"a name in code page 437":      pack(t, ManifestName, manifest, "9405/9405.cot", "x", "b\x81ro.jpg", "x"),
		"an entry that is not in here": pack(t, ManifestName, manifest),
		"colons":                       pack(t, ManifestName, manifest, "0a:1b:2c/0a:1b:2c.cot", "x"),
		"dots and empty parts":         pack(t, ManifestName, manifest, "/", "", "./", "", "./a//b..c", "x"),
		"the same name twice":          pack(t, ManifestName, manifest, "a", "x", "A", "y", "a", "z"),
		"a long path":                  pack(t, ManifestName, manifest, strings.Repeat("folder/", 50)+"a", "x"),
		"a byte order mark":            pack(t, ManifestName, "\ufeff"+manifest),
		"a second manifest":            pack(t, ManifestName, manifest, "old/"+ManifestName, strings.Replace(manifest, "6b1e", "old", 1)),
	} {
		if m, err := check(b); err != nil || m.UID != "6b1e" || m.Entries[0].Path != "9405/9405.cot" {
			t.Errorf("%s: %+v, %v", name, m, err)
		}
	}
}

func TestL03UnsafePackagesAreRefused(t *testing.T) {
	ok := []string{ManifestName, manifest, "9405/9405.cot", "x"}
	with := func(parts ...string) []byte { return pack(t, append(parts, ok...)...) }
	many := append([]string{}, ok...)
	for i := range MaxEntries - 2 {
		many = append(many, fmt.Sprint(i, "/"), "")
	}
	damaged := pack(t, ok...)
	damaged[bytes.Index(damaged, []byte("<Mission"))+3] ^= 1
	if bytes.Contains(damaged, []byte("<Missiom")) {
		t.Fatal("not damaged")
	}
	for name, b := range map[string][]byte{
		"up and out":           with("../../evil", "x"),
		"up inside":            with("a/../../evil", "x"),
		"from the root":        with("/etc/passwd", "x"),
		"backslash":            with(`..\evil`, "x"),
		"a drive":              with("c:evil", "x"),
		"no name":              with("", "x"),
		"a hidden drive":       with("./c:/evil", "x"),
		"up on Windows":        with(".. /evil", "x"),
		"a uid out":            pack(t, ManifestName, strings.Replace(manifest, "6b1e", "../..", 1)),
		"too long a name":      with(strings.Repeat("n", MaxName+1), "x"),
		"a bomb":               with("zeros", strings.Repeat("\x00", freeRatio+1)),
		"too many entries":     pack(t, append(many, "one-more", "")...),
		"a huge tag":           pack(t, ManifestName, strings.Replace(manifest, "6b1e", strings.Repeat("u", 2*maxElement), 1)),
		"a manifest out":       pack(t, ManifestName, strings.Replace(manifest, "9405/9405.cot", `..\evil`, 1)),
		"manifest that is big": pack(t, ManifestName, manifest+strings.Repeat(" ", maxManifest), "9405/9405.cot", "x"),
		"manifest of entities": pack(t, ManifestName, `<!DOCTYPE x [<!ENTITY a "b">]>`+strings.Replace(manifest, "6b1e", "&a;", 1), "9405/9405.cot", "x"),
		"damaged":              damaged[:len(damaged)-30],
		"no zip":               []byte("PK\x03\x04"),
		"nothing":              nil,
	} {
		if m, err := check(b); !errors.Is(err, ErrUnsafe) || errors.Is(err, ErrNoManifest) {
			t.Errorf("%s: %+v, %v", name, m, err)
		}
	}
	for name, b := range map[string][]byte{
		"as many as are taken":  pack(t, many...),
		"as long as is taken":   with(strings.Repeat("n", MaxName), "x"),
		"small and well packed": with("zeros", strings.Repeat("\x00", freeRatio-1000)),
	} {
		if _, err := check(b); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestZipWithoutAValidManifestListsItsFiles(t *testing.T) {
	for _, other := range [][]string{{"__MACOSX/._a.png", "x"}, {ManifestName, "<broken"}, {ManifestName, strings.Replace(manifest, "6b1e", "", 1)}} {
		m, err := check(pack(t, append(other, "icons/", "", "icons/a.png", "x")...))
		if !errors.Is(err, ErrNoManifest) || len(m.Entries) != 1 || m.Entries[0].Path != "icons/a.png" {
			t.Errorf("%q: %+v, %v", other, m, err)
		}
	}
}

func TestTwentyThousandMarkersZippedWithTheirFolder(t *testing.T) {
	tier.Slow(t)
	const markers = 20_000
	var parts []string
	var contents strings.Builder
	for i := range markers {
		uid := fmt.Sprintf("%036d", i)
		parts = append(parts, "op/"+uid+"/", "", "op/"+uid+"/"+uid+".cot", uid)
		fmt.Fprintf(&contents, `<Content ignore="false" zipEntry="%s/%[1]s.cot"><Parameter name="uid" value="%[1]s"/><Parameter name="name" value="%[1]s"/></Content>`, uid)
	}
	b := pack(t, append(parts, "op/"+ManifestName, `<?xml version="1.0" encoding="ISO-8859-1"?>`+strings.Replace(manifest, "<Contents>", "<Contents>"+contents.String(), 1))...)
	m, err := check(b)
	if err != nil {
		t.Fatal(err)
	}
	read := 0
	err = Each(bytes.NewReader(b), int64(len(b)), m, func(e Entry, r io.Reader) error {
		body, err := io.ReadAll(r)
		if string(body) == e.UID {
			read++
		}
		return err
	})
	if err != nil || read != markers {
		t.Errorf("%d markers, %v", read, err)
	}
}

func FuzzManifest(f *testing.F) {
	f.Add(manifest)
	f.Fuzz(func(t *testing.T, text string) {
		m, _ := check(pack(t, ManifestName, text))
		for _, e := range m.Entries {
			if !filepath.IsLocal(e.Path) {
				t.Fatalf("entry %q passed", e.Path)
			}
		}
	})
}

func FuzzCheck(f *testing.F) {
	f.Add(pack(f, ManifestName, manifest, "9405/9405.cot", "x"))
	f.Add(pack(f, "../x", "y"))
	f.Fuzz(func(t *testing.T, in []byte) {
		m, err := check(in)
		if err != nil {
			if !errors.Is(err, ErrUnsafe) {
				t.Fatal(err)
			}
			return
		}
		for _, e := range m.Entries {
			if !safeName(e.Path) && !safeName(strings.ToLower(e.Path)) {
				t.Fatalf("entry %q passed", e.Path)
			}
		}
	})
}
