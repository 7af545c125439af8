package datapkg

import (
	"archive/zip"
	"compress/flate"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	"outrider/mesh/memory"
)

// A Writer streams a package of files of any size and name. The same files give the same bytes within
// one release, so a client recognises a package that it is offered twice.
type Writer struct {
	z       *zip.Writer
	entries []entryXML
}

// NewWriter begins a package.
func NewWriter(w io.Writer) *Writer {
	z := zip.NewWriter(w)
	// The client is on a local network, so the data is not compressed. It is still written in
	// the deflate format, which Android's readers need for an entry whose size follows its
	// data.
	z.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) { return flate.NewWriter(w, flate.NoCompression) })
	return &Writer{z: z}
}

// Add writes a file into its own folder, under a name that every system accepts. uid names the
// event that the file holds or is attached to. It may be empty.
func (w *Writer) Add(name, uid string, r io.Reader) error {
	e := entryXML{Ignore: "false", Path: strconv.Itoa(len(w.entries)+1) + "/" + FileName(name)}
	if uid != "" {
		e.Params = []paramXML{{"uid", uid}}
	}
	w.entries = append(w.entries, e)
	return w.write(e.Path, r)
}

func (w *Writer) write(name string, r io.Reader) error {
	to, err := w.z.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate})
	if err == nil {
		_, err = io.Copy(to, r)
	}
	if err != nil {
		return fmt.Errorf("datapkg: write: %w", err)
	}
	return nil
}

// Close writes the manifest, with the uid and name of m.
func (w *Writer) Close(m Manifest) error {
	b, err := xml.Marshal(manifestXML{Version: "2", Config: []paramXML{{"uid", m.UID}, {"name", m.Name}}, Contents: w.entries})
	return errors.Join(err, w.write(ManifestName, strings.NewReader(string(b))), w.z.Close())
}

// FileName returns a form of name that Android, iOS and Windows accept. It keeps the extension.
func FileName(name string) string {
	name = strings.Trim(strings.Map(func(r rune) rune {
		if r < 0x20 || r == 0xfffe || r == 0xffff || strings.ContainsRune(`/\:*?"<>|`, r) {
			return '_'
		}
		return r
	}, name), ". ")
	const most, mostEnding = 200, 16
	if len(name) > most {
		ending := path.Ext(name[len(name)-mostEnding:])
		name = strings.ToValidUTF8(name[:most-len(ending)], "") + ending
	}
	if name == "" {
		return "file"
	}
	return name
}

// Each calls visit for every file that a package's manifest lists and does not ignore. m must
// be the result of Check.
func Each(r io.ReaderAt, size int64, m Manifest, visit func(e Entry, r io.Reader) error) error {
	release := memory.Job(8 * size)
	defer release()
	z, err := openZip(r, size)
	if err != nil {
		return err
	}
	listed := map[string]Entry{}
	for _, e := range m.Entries {
		listed[e.Path] = e
	}
	var entries []Entry
	var files []*zip.File
	for _, f := range z.File {
		if e, ok := listed[entryName(f.Name)]; ok && !e.Ignored && !f.FileInfo().IsDir() {
			delete(listed, e.Path) // of two entries with one name, the first counts
			entries = append(entries, e)
			files = append(files, f)
		}
	}
	z.File = nil
	release() // released first, because visit may itself wait for the memory budget
	for i, f := range files {
		body, err := f.Open()
		if err != nil {
			return refused("an entry is damaged")
		}
		if err := errors.Join(visit(entries[i], body), body.Close()); err != nil {
			return err
		}
	}
	return nil
}
