// Package folder packs a folder into one file and unpacks it. The file is a tar archive, so it is
// sent like any other file and opens anywhere. Start with [Scan], which packs, and [Unpack] or
// [Zip].
//
// Nothing in an archive is trusted: every function reads it through one reader, which passes on
// only the entries that stay inside the folder. mesh/envelope/FOLDERS.md has the format.
package folder

import (
	"fmt"
	"path"
	"strings"
	"time"
)

// MediaType marks a file as a folder. No other archive is ever unpacked.
const MediaType = "application/vnd.outrider.folder+tar"

// Limits of one folder.
const (
	MaxEntries = 100_000  // files, folders and links, including omitted ones
	MaxDepth   = 64       // names in a path
	MaxPath    = 2048     // bytes of a path or a link's target
	MaxPaths   = 16 << 20 // bytes of all of those together
)

// A Refusal reports that an archive is damaged or exceeds a limit. It contains no file names.
type Refusal string

func (r Refusal) Error() string { return "the folder is refused: " + string(r) }

func refused(format string, a ...any) error { return Refusal(fmt.Sprintf(format, a...)) }

const suffix = ".tar"

// FileName returns the name of the archive file for a folder.
func FileName(name string) string { return cut(Name(name), maxName-len(suffix)) + suffix }

// Name returns the name of the folder in an archive file.
func Name(file string) string {
	if file == suffix {
		return file
	}
	return strings.TrimSuffix(file, suffix)
}

// A Kind is the type of an entry.
type Kind string

// The kinds of entries.
const (
	File Kind = "file"
	Dir  Kind = "folder"
	Link Kind = "link"
)

// An Entry is one file, folder or link in a folder.
type Entry struct {
	Path   string    `json:"path"` // with slashes; "." is the folder itself
	Kind   Kind      `json:"kind"`
	Size   int64     `json:"size,omitempty"`
	Time   time.Time `json:"time"` // of the last change, to the second
	Exec   bool      `json:"executable,omitempty"`
	Target string    `json:"target,omitempty"` // of a link
}

// A Why is the reason why an entry is omitted.
type Why string

// The reasons.
const (
	LeadsOut Why = "leads_out"
	Outside  Why = "outside"
	Special  Why = "special"
	HardLink Why = "hard_link"
	Taken    Why = "taken"
	NoLinks  Why = "no_links"
)

// Text returns the reason in English.
func (w Why) Text() string {
	switch w {
	case LeadsOut:
		return "the link leads out of the folder"
	case Outside:
		return "it does not lie in the folder"
	case Special:
		return "it is a pipe, a socket or a device"
	case HardLink:
		return "it is a second name of a file, without content"
	case Taken:
		return "an earlier entry has its place"
	case NoLinks:
		return "this filesystem has no links"
	}
	return string(w)
}

// An Omission is an entry that is left out.
type Omission struct {
	Path string `json:"path"`
	Why  Why    `json:"why"`
}

// A Renaming is an entry that is written under another name.
type Renaming struct {
	Path string `json:"path"`
	As   string `json:"as"`
}

// A Report summarises the packing or unpacking of a folder.
type Report struct {
	Files   int        `json:"files"`
	Bytes   int64      `json:"bytes"` // of those files
	LeftOut []Omission `json:"left_out,omitempty"`
	Renamed []Renaming `json:"renamed,omitempty"`
}

func (r *Report) omit(path string, why Why) { r.LeftOut = append(r.LeftOut, Omission{path, why}) }

func (r *Report) count(e Entry) {
	if e.Kind == File {
		r.Files++
		r.Bytes += e.Size
	}
}

// A budget tracks a folder's use of the limits.
type budget struct{ entries, paths int }

func (b *budget) spend(name, target string) error {
	b.entries++
	b.paths += len(name) + len(target)
	switch {
	case b.entries > MaxEntries:
		return refused("it has more than %d entries; send the folders in it one by one", MaxEntries)
	case b.paths > MaxPaths:
		return refused("its paths have more than %d bytes together; send the folders in it one by one", MaxPaths)
	case len(name) > MaxPath || len(target) > MaxPath:
		return refused("a path in it has more than %d bytes; shorten its names", MaxPath)
	case strings.Count(name, "/") >= MaxDepth:
		return refused("it is more than %d folders deep; send a folder further in", MaxDepth)
	}
	return nil
}

// local reports whether a clean path stays inside the folder.
func local(p string) bool { return !path.IsAbs(p) && p != ".." && !strings.HasPrefix(p, "../") }

// inside returns a symbolic link's target as the shortest relative path from the link, and
// false if the target is outside the folder. A shortest path first goes up with ".." and then
// only down. No entry of an archive lies below a link, so going up passes only real folders.
// Therefore no chain of such links can escape the folder.
func inside(link, target string) (string, bool) {
	to := path.Join(path.Dir(link), target)
	if target == "" || path.IsAbs(target) || !local(to) {
		return "", false
	}
	return relativePath(path.Dir(link), to), true
}

// relativePath returns the relative path from one clean, local path to another.
func relativePath(from, to string) string {
	up, down := names(from), names(to)
	for len(up) > 0 && len(down) > 0 && up[0] == down[0] {
		up, down = up[1:], down[1:]
	}
	return path.Clean(strings.Repeat("../", len(up)) + strings.Join(down, "/"))
}

func names(p string) []string {
	if p == "." {
		return nil
	}
	return strings.Split(p, "/")
}
