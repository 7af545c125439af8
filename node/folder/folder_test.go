package folder

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"
)

var noon = time.Date(2024, 5, 6, 12, 0, 2, 0, time.UTC)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func same[T any](t testing.TB, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%+v, want\n%+v", got, want)
	}
}

// archive has a folder for "a/", a link for "a -> b", and else a file that holds its path.
func archive(t testing.TB, lines ...string) []byte {
	var b bytes.Buffer
	tw := tar.NewWriter(&b)
	for _, line := range lines {
		h := &tar.Header{Name: line, Typeflag: tar.TypeReg, Size: int64(len(line)), Mode: 0o644, ModTime: noon, Format: tar.FormatGNU}
		if name, target, ok := strings.Cut(line, " -> "); ok {
			h.Name, h.Typeflag, h.Size, h.Linkname = name, tar.TypeSymlink, 0, target
		} else if strings.HasSuffix(line, "/") {
			h.Typeflag, h.Size = tar.TypeDir, 0
		}
		check(t, tw.WriteHeader(h))
		_, err := io.WriteString(tw, line[:h.Size])
		check(t, err)
	}
	check(t, tw.Close())
	return b.Bytes()
}

// tree has the content of each file under its path, "/" for a folder and "-> b" for a link.
func tree(t testing.TB, dir string) map[string]string {
	out := map[string]string{}
	check(t, filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		name := strings.TrimPrefix(p, dir+"/")
		switch {
		case err != nil || p == dir:
		case d.IsDir():
			out[name] = "/"
		case d.Type() == fs.ModeSymlink:
			out[name], err = os.Readlink(p)
			out[name] = "-> " + out[name]
		default:
			var b []byte
			b, err = os.ReadFile(p)
			out[name] = string(b)
		}
		return err
	}))
	return out
}

func unpack(t testing.TB, b []byte) (string, Report) {
	dir := filepath.Join(t.TempDir(), "got")
	report, _, err := Unpack(bytes.NewReader(b), dir, false)
	check(t, err)
	return dir, report
}

func TestFolderArrivesAsItWas(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "maps")
	at := func(name string) string { return filepath.Join(dir, name) }
	check(t, errors.Join(os.MkdirAll(at("north/empty"), 0o700), os.WriteFile(at("run"), []byte("#!"), 0o4700)))
	odd := []string{"north/a.txt", "north/A.txt", ".hidden", "-rf", `a:b\c?`, "dot.", " ", "CON", "Київ 地図 👨‍👩‍👧", "latin\xe9", strings.Repeat("n", 255)}
	for _, name := range odd {
		check(t, os.WriteFile(at(name), []byte(name), 0o600))
	}
	for link, target := range map[string]string{
		"north/up": "../run", "whole": at("north/a.txt"), "round": "../maps/run", "nowhere": "gone", "self": ".",
		"out": "../secret", "north/far": "/somewhere/else",
	} {
		check(t, os.Symlink(target, at(link)))
	}
	check(t, errors.Join(syscall.Mkfifo(at("pipe"), 0o600), os.Link(at("run"), at("again"))))
	dated := []string{"north/a.txt", "north/empty", "north", "."}
	for i, name := range dated {
		check(t, os.Chtimes(at(name), noon, noon.AddDate(0, 0, i)))
	}

	plan, err := Scan(dir)
	check(t, err)
	defer plan.Close()
	same(t, plan.LeftOut, []Omission{{"north/far", LeadsOut}, {"out", LeadsOut}, {"pipe", Special}})
	var packed bytes.Buffer
	check(t, plan.Pack(&packed))
	same(t, int64(packed.Len()), plan.Size)
	var cleaning Report
	sent, err := io.ReadAll(Cleaned(&packed, "maps.tar", &cleaning))
	check(t, err)
	if bytes.Contains(sent, []byte("secret")) || bytes.Contains(sent, []byte(dir)) {
		t.Error("the archive tells of what is outside the folder")
	}
	got, report := unpack(t, sent)
	same(t, report, Report{Files: len(odd) + 2, Bytes: plan.Bytes})
	same(t, cleaning, report)

	check(t, errors.Join(os.Remove(at("pipe")), os.Remove(at("out")), os.Remove(at("north/far"))))
	want := tree(t, dir)
	want["whole"], want["round"] = "-> north/a.txt", "-> run"
	same(t, tree(t, got), want)
	for i, name := range dated {
		info, err := os.Stat(filepath.Join(got, name))
		check(t, err)
		same(t, info.ModTime().UTC(), noon.AddDate(0, 0, i))
	}
	if info, err := os.Stat(filepath.Join(got, "run")); err != nil || info.Mode()&0o100 == 0 || info.Mode() != info.Mode().Perm() {
		t.Errorf("the program: %v, %v", info, err)
	}
}

func TestFileThatChangesWhileItIsPacked(t *testing.T) {
	for _, now := range []string{"", "longer than before"} {
		dir, _ := unpack(t, archive(t, "log"))
		plan, err := Scan(dir)
		check(t, err)
		check(t, os.WriteFile(filepath.Join(dir, "log"), []byte(now), 0o600))
		if err := plan.Pack(io.Discard); err == nil || !strings.Contains(err.Error(), "log changed") {
			t.Errorf("%q: %v", now, err)
		}
		plan.Close()
	}
}

func TestNothingIsWrittenOutside(t *testing.T) {
	around := t.TempDir()
	b := archive(t, "f/", "f/../beside", "../above", around+"/whole", "other/x",
		"f/out -> ..", "f/root -> "+around, "f/d/deep -> ../..",
		"f/here -> .", "f/chain -> here/..", "f/here/below", "f/here/link -> ..", "f/d/up -> ..", "f/d/over -> up/../..",
		"f/file", "f/file -> d", "f/file/below")
	report, _, err := Unpack(bytes.NewReader(b), filepath.Join(around, "got"), false)
	check(t, err)
	same(t, tree(t, around), map[string]string{
		"got": "/", "got/d": "/", "got/file": "f/file", "got/here": "-> .", "got/chain": "-> .", "got/d/up": "-> ..", "got/d/over": "-> ..",
	})
	same(t, report.LeftOut, []Omission{
		{"beside", Outside}, {"../above", Outside}, {around + "/whole", Outside}, {"other/x", Outside},
		{"out", LeadsOut}, {"root", LeadsOut}, {"d/deep", LeadsOut},
		{"here/below", Taken}, {"here/link", Taken}, {"file", Taken}, {"file/below", Taken},
	})
}

func TestNamesThatDeceiveAreShownChanged(t *testing.T) {
	long := strings.Repeat("ü", 200) + ".txt"
	got, report := unpack(t, archive(t, "a_b", "a\nb", "\x1b[2J/in", "evil\u202egpj.exe", long, "link -> \x1b[2J/in"))
	same(t, report.Renamed, []Renaming{
		{"a\nb", "a_b (2)"}, {"\x1b[2J", "_[2J"}, {"evil\u202egpj.exe", "evil_gpj.exe"}, {long, strings.Repeat("ü", 125) + ".txt"},
	})
	b, err := os.ReadFile(filepath.Join(got, "link"))
	check(t, err)
	same(t, string(b), "\x1b[2J/in")
}

// fat is a real folder that takes names as FAT does when it is mounted for ASCII.
type fat struct {
	*disk
	tries int
}

func (f *fat) put(e Entry, content io.Reader) error {
	f.tries++
	switch {
	case e.Kind == Link:
		return errNoLinks
	case strings.ContainsFunc(e.Path, func(r rune) bool { return r > 126 || strings.ContainsRune(`<>:"\|?*`, r) }):
		return ofName(syscall.EINVAL)
	}
	e.Path = strings.ToLower(e.Path)
	return f.disk.put(e, content)
}

func onFAT(t *testing.T, b []byte) (map[string]string, Report, int) {
	root, err := os.OpenRoot(t.TempDir())
	check(t, err)
	defer root.Close()
	f := &fat{disk: &disk{root: root, buf: make([]byte, 512)}}
	l, err := lay(bytes.NewReader(b), f, portable)
	check(t, err)
	return tree(t, root.Name()), l.report, f.tries
}

func TestNoFileIsLostWhereNamesAreFewer(t *testing.T) {
	got, report, _ := onFAT(t, archive(t, "Map.png", "map.png", "map (2).png", "D/x", "d/x", "a:b", "a?b", "dot.", "nul.txt", "ü", "l -> D"))
	same(t, got, map[string]string{
		"map.png": "Map.png", "map (2).png": "map.png", "map (2) (2).png": "map (2).png", "d": "/", "d/x": "D/x", "d (2)": "/", "d (2)/x": "d/x",
		"a_b": "a:b", "a_b (2)": "a?b", "dot_": "dot.", "_nul.txt": "nul.txt", "_": "ü",
	})
	same(t, len(report.Renamed), 8)
	same(t, report.LeftOut, []Omission{{"l", NoLinks}})
}

func TestLikeNamesCostNoSquare(t *testing.T) {
	var like []string
	for i := range 256 {
		like = append(like, strings.NewReplacer("0", "a", "1", "A").Replace(fmt.Sprintf("%08b", i)))
	}
	if got, _, tries := onFAT(t, archive(t, like...)); len(got) != len(like) || tries > (fewClashes+1)*len(like) {
		t.Errorf("%d files in %d tries", len(got), tries)
	}
}

func TestZipOpensAnywhere(t *testing.T) {
	b := archive(t, "f/", "f/é", "f/e\u0301", "f/A", "f/a", `f/..\..\x`, "f/empty/", "f/l -> a")
	for _, links := range []bool{true, false} {
		var out bytes.Buffer
		check(t, Zip(&out, bytes.NewReader(b), "../maps.tar", links))
		z, err := zip.NewReader(bytes.NewReader(out.Bytes()), int64(out.Len()))
		check(t, err)
		got := map[string]string{}
		for _, f := range z.File {
			r, err := f.Open()
			check(t, err)
			text, err := io.ReadAll(r)
			check(t, err)
			got[f.Name] = string(text)
			same(t, f.Modified.Unix(), noon.Unix())
		}
		if notes := got[notesName]; !strings.Contains(notes, `"a" -> "a (2)"`) || strings.Contains(notes, `"l" is left out`) == links {
			t.Errorf("notes: %s", notes)
		}
		want := map[string]string{
			"maps/": "", "maps/é": "f/é", "maps/e\u0301 (2)": "f/e\u0301", "maps/A": "f/A", "maps/a (2)": "f/a", "maps/.._.._x": `f/..\..\x`,
			"maps/empty/": "", "maps/l": "a (2)", notesName: got[notesName],
		}
		if !links {
			delete(want, "maps/l")
		}
		same(t, got, want)
	}
	list, err := List(bytes.NewReader(b), 2)
	check(t, err)
	if list.Files != 5 || len(list.Entries) != 2 || !list.More {
		t.Errorf("%+v", list)
	}
}

// sparseArchive has 2 kB and says that it holds a file of 1 TB.
func sparseArchive(t *testing.T) []byte {
	var b bytes.Buffer
	tw := tar.NewWriter(&b)
	check(t, tw.WriteHeader(&tar.Header{Name: "big", Typeflag: tar.TypeReg, PAXRecords: map[string]string{
		"XYZ.sparse.major": "0", "XYZ.sparse.minor": "1", "XYZ.sparse.size": "1000000000000", "XYZ.sparse.numblocks": "1", "XYZ.sparse.map": "0,0",
	}}))
	check(t, tw.Close())
	return bytes.ReplaceAll(b.Bytes(), []byte("XYZ."), []byte("GNU."))
}

func TestBombsAreNeverUnpacked(t *testing.T) {
	for want, b := range map[string][]byte{
		"sparse":             sparseArchive(t),
		"folders deep":       archive(t, "ok", strings.Repeat("d/", MaxDepth)+"x"),
		"a path in it":       archive(t, "ok", strings.Repeat("n", MaxPath+1)),
		"not a complete tar": archive(t, "ok", strings.Repeat("n", 90))[:3*block+10],
		"no entry":           nil,
	} {
		around := t.TempDir()
		_, _, err := Unpack(bytes.NewReader(b), filepath.Join(around, "got"), false)
		if why, ok := errors.AsType[Refusal](err); !ok || !strings.Contains(string(why), want) {
			t.Errorf("%s: %v", want, err)
		}
		same(t, tree(t, around), map[string]string{})
	}
	// Folders that only a path names count too.
	for want, name := range map[string]string{"entries": "d/", "together": strings.Repeat("d", 30) + "/"} {
		var lines []string
		for i := range MaxEntries/60 + 1 {
			lines = append(lines, fmt.Sprint(i, "/", strings.Repeat(name, 59), "x"))
		}
		if _, err := io.Copy(io.Discard, Cleaned(bytes.NewReader(archive(t, lines...)), "f", new(Report))); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestExistingFolderIsNeverLost(t *testing.T) {
	dir, _ := unpack(t, archive(t, "first"))
	second := archive(t, "second")
	if _, _, err := Unpack(bytes.NewReader(second), dir, false); !errors.Is(err, fs.ErrExist) {
		t.Errorf("without replace: %v", err)
	}
	cut := errors.New("cut")
	if _, _, err := Unpack(io.MultiReader(bytes.NewReader(second), iotest.ErrReader(cut)), dir, true); !errors.Is(err, cut) {
		t.Errorf("cut behind the last entry: %v", err)
	}
	same(t, tree(t, filepath.Dir(dir)), map[string]string{"got": "/", "got/first": "first"})
	for _, want := range []string{".old1", ".old2"} {
		_, aside, err := Unpack(bytes.NewReader(second), dir, true)
		check(t, err)
		same(t, aside, dir+want)
	}
	same(t, slices.Sorted(maps.Keys(tree(t, filepath.Dir(dir)))), []string{"got", "got.old1", "got.old1/first", "got.old2", "got.old2/second", "got/second"})
}

// Whatever an archive says, what is laid out of it stays inside, and cleaning it twice changes nothing.
func FuzzArchive(f *testing.F) {
	f.Add(archive(f, "f/", "f/a", "f/A", "f/d/l -> ../a", "f/o -> ..", "../x"))
	f.Add(archive(f, "a -> .", "b -> a/..", "a/c", "con. ", strings.Repeat("é", 200)))
	f.Fuzz(func(t *testing.T, b []byte) {
		once, err := io.ReadAll(Cleaned(bytes.NewReader(b), "f", new(Report)))
		if err != nil {
			if _, ok := errors.AsType[Refusal](err); !ok {
				t.Fatal(err)
			}
			return
		}
		var report Report
		twice, err := io.ReadAll(Cleaned(bytes.NewReader(once), "f", &report))
		if err != nil || !bytes.Equal(once, twice) || report.LeftOut != nil {
			t.Fatalf("cleaned again: %v, %+v", err, report)
		}
		kinds := map[string]Kind{".": Dir}
		_, err = lay(bytes.NewReader(b), newCaseless(func(e Entry, _ io.Reader) error {
			name := filepath.Base(e.Path)
			if !filepath.IsLocal(e.Path) || kinds[filepath.Dir(e.Path)] != Dir || kinds[e.Path] != "" || len(name) > maxName || portable(name) != name {
				t.Fatalf("%+v", e)
			}
			if to, ok := inside(e.Path, e.Target); e.Kind == Link && (!ok || to != e.Target) {
				t.Fatalf("%+v", e)
			}
			kinds[e.Path] = e.Kind
			return nil
		}), portable)
		check(t, err)
	})
}
