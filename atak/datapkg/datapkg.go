// Package datapkg reads and writes TAK data packages: zip files with a manifest that describes each
// entry. Validate one with [Check], read it with [Each], and write one with [Make] or a [Writer].
//
// A package is made by an untrusted device and unpacked by another one. A package that passes Check
// is safe to unpack: no entry escapes the target folder, and the whole inflates to at most
// MaxInflated. Otherwise Check is as tolerant as ATAK. It writes nothing to disk.
package datapkg

import (
	"archive/zip"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"outrider/mesh/memory"
)

// Limits of a package.
const (
	MaxEntries  = 100_000 // macOS writes four for each marker
	MaxInflated = 1 << 30 // bytes of all entries together
	MaxRatio    = 200     // inflated bytes for each byte of the zip file
	MaxName     = 255     // bytes of the name of a file or folder

	maxManifest = 32 << 20
	maxElement  = 1 << 20  // bytes of one tag or text of a manifest
	freeRatio   = 64 << 20 // up to this size MaxRatio does not apply: flat elevation data compresses 1,000 to 1
)

// ManifestName is the manifest's path. Some writers use other letter cases, or put it in an
// enclosing folder.
const ManifestName = "MANIFEST/manifest.xml"

// ErrUnsafe means that a file is damaged, is not a package, or is dangerous to unpack.
var ErrUnsafe = errors.New("datapkg: refused")

// Errors for files that are not packages. Both wrap ErrUnsafe.
var (
	ErrNoZip      = refused("it is not a zip file")
	ErrNoManifest = refused("it has no valid " + ManifestName) // such a zip file is safe to unpack: ATAK imports all its files
)

// A Manifest is a package's identity and table of contents.
type Manifest struct {
	UID, Name string
	Entries   []Entry
}

// An Entry is one file of a package.
type Entry struct {
	Path    string // inside the zip file
	UID     string // of the map object that the file belongs to
	Ignored bool   // carried but not imported
}

// The manifest's XML.
type manifestXML struct {
	XMLName  xml.Name   `xml:"MissionPackageManifest"`
	Version  string     `xml:"version,attr"`
	Config   []paramXML `xml:"Configuration>Parameter"`
	Contents []entryXML `xml:"Contents>Content"`
}

type paramXML struct {
	Name  string `xml:"name,attr"`
	Value string `xml:"value,attr"`
}

type entryXML struct {
	Ignore string     `xml:"ignore,attr"`
	Path   string     `xml:"zipEntry,attr"`
	Params []paramXML `xml:"Parameter"`
}

// Check reads a package from end to end and returns its manifest. Its work is bounded by the
// file's size and MaxInflated. The error wraps ErrUnsafe and says what is wrong, unless reading
// r itself failed. If the error is ErrNoManifest, the returned Manifest lists all files of the
// zip.
func Check(r io.ReaderAt, size int64) (Manifest, error) {
	defer memory.Job(checkMemory(r, size))()
	z, err := openZip(r, size)
	if err != nil {
		return Manifest{}, err
	}
	budget := min(MaxInflated, max(freeRatio, size*MaxRatio))
	var found, plain Manifest
	for _, f := range z.File {
		name := entryName(f.Name)
		switch {
		case name != "/" && !safeName(name): // some tools list the root
			return Manifest{}, refused("an entry's name is invalid or leads out of the folder it is unpacked in")
		case f.Mode()&(fs.ModeSymlink|fs.ModeDevice) != 0:
			return Manifest{}, refused("an entry is a link or a device")
		}
		if err := inflate(f, &budget); err != nil {
			return Manifest{}, err
		}
		if at := len(name) - len(ManifestName); at >= 0 && strings.EqualFold(name[at:], ManifestName) {
			m, err := readManifest(f, name[:at])
			if err != nil {
				return Manifest{}, err
			}
			if found.UID == "" { // ATAK takes the first
				found = m
			}
		} else if !strings.HasSuffix(name, "/") && !strings.HasPrefix(name, "__MACOSX/") {
			plain.Entries = append(plain.Entries, Entry{Path: name})
		}
	}
	if found.UID == "" {
		return plain, ErrNoManifest
	}
	return found, nil
}

// entryName normalises an entry's name: Windows writes names in code page 437, and some tools use
// backslashes as separators.
func entryName(name string) string {
	if !utf8.ValidString(name) {
		if text, err := charmap.CodePage437.NewDecoder().String(name); err == nil {
			name = text
		}
	}
	return strings.ReplaceAll(name, `\`, "/")
}

// safeName reports whether a name stays within the target folder on every system that TAK clients
// run on. It allows colons, because ATAK names an entry after its marker's uid.
func safeName(name string) bool {
	if name == "" || name[0] == '/' || hasDrive(name) || namesParent(name) {
		return false
	}
	for part := range strings.SplitSeq(name, "/") {
		if len(part) > MaxName {
			return false
		}
	}
	return utf8.ValidString(name) && !strings.ContainsAny(name, "\\\x00")
}

func hasDrive(name string) bool {
	name = path.Clean(name)
	return len(name) > 1 && name[1] == ':' && unicode.IsLetter(rune(name[0]))
}

// namesParent reports whether a path names a parent folder. Windows ignores trailing dots and spaces.
func namesParent(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if strings.HasPrefix(part, "..") && strings.Trim(part, ". ") == "" {
			return true
		}
	}
	return false
}

// inflate reads one entry to its end, which verifies the entry's length and checksum, and
// subtracts the inflated size from the budget.
func inflate(f *zip.File, budget *int64) error {
	if strings.HasSuffix(f.Name, "/") && f.UncompressedSize64 == 0 {
		return nil
	}
	r, err := f.Open()
	if err != nil {
		return refused("an entry uses an unsupported compression method")
	}
	defer r.Close()
	n, err := io.Copy(io.Discard, io.LimitReader(r, *budget+1))
	*budget -= n
	switch {
	case *budget < 0:
		return refused(fmt.Sprintf("it inflates to more than %d MiB, or more than %d times its size", MaxInflated>>20, MaxRatio))
	case err != nil:
		return refused("an entry is damaged or needs a password")
	}
	return nil
}

// A File is one file to be packed.
type File struct {
	Path string
	Data []byte
}

// Make writes a package. params holds further configuration parameters, as alternating names and values.
func Make(w io.Writer, m Manifest, files []File, params ...string) error {
	if m.UID == "" || m.Name == "" {
		return errors.New("datapkg: make: a package needs a uid and a name")
	}
	x := manifestXML{Version: "2", Config: []paramXML{{"uid", m.UID}, {"name", m.Name}}}
	for i := 0; i+1 < len(params); i += 2 {
		x.Config = append(x.Config, paramXML{params[i], params[i+1]})
	}
	for _, f := range files {
		if !safeName(f.Path) {
			return errors.New("datapkg: make: an entry's name leads out of the folder it is unpacked in")
		}
		x.Contents = append(x.Contents, entryXML{Ignore: "false", Path: f.Path})
	}
	manifest, err := xml.MarshalIndent(x, "", "  ")
	if err != nil {
		return fmt.Errorf("datapkg: make: %v", err)
	}
	z := zip.NewWriter(w)
	for _, f := range append([]File{{ManifestName, append(manifest, '\n')}}, files...) {
		e, err := z.Create(f.Path)
		if err == nil {
			_, err = e.Write(f.Data)
		}
		if err != nil {
			return fmt.Errorf("datapkg: make: %w", err)
		}
	}
	if err := z.Close(); err != nil {
		return fmt.Errorf("datapkg: make: %w", err)
	}
	return nil
}

// A refusal is an ErrUnsafe with a text that can be shown to a user.
type refusal string

func (r refusal) Error() string { return string(r) }
func (refusal) Unwrap() error   { return ErrUnsafe }

func refused(why string) error { return refusal(why) }
