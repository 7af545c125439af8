package board

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"outrider/offline/backup"
	"outrider/store"
	"outrider/store/keep"
)

// ErrNodeKeyLost means that a backup is too damaged to make a node from.
var ErrNodeKeyLost = errors.New("the node's own key is in the part of the backup that is damaged or missing")

// Damage says what was wrong with a backup, and what a restore from it lacks.
type Damage struct {
	Incomplete bool   `json:"incomplete"`    // false: all of the damage was repaired
	Cut        bool   `json:"cut"`           // the end of the file is missing
	BadBytes   int64  `json:"damaged_bytes"` // of the backup file, whether repaired or not
	Lost       []Loss `json:"lost"`          // sorted by name
	Unnamed    int    `json:"unnamed_files"` // lost files and folders that Lost cannot name
}

// Err returns backup.ErrCut or backup.ErrDamaged, or nil if d is nil.
func (d *Damage) Err() error {
	switch {
	case d == nil:
		return nil
	case d.Cut:
		return backup.ErrCut
	}
	return backup.ErrDamaged
}

// A Loss is a file of the data directory that a restore lacks, as a whole or in part.
type Loss struct {
	File  string `json:"file"`
	Kind  string `json:"kind"` // see lossKinds
	Bytes int64  `json:"lost_bytes"`
	Size  int64  `json:"size"`
}

// A lossKind groups files by what their loss means.
type lossKind struct {
	name    string
	pattern string // matches the file or one of its folders
	effect  string
}

const (
	indexDir    = "db/index"
	journalFile = "db/journal"
	blobsDir    = "db/blobs"
	payloadDir  = "db/payload"
	anchorName  = "anchor"
	silenceName = "silence"
)

// lossKinds is searched in order. The setup page has translations of the effects.
var lossKinds = []lossKind{
	{"attachment", blobsDir, "Attachments are lost in whole or in part. Ask their senders for them again."},
	{"queue", payloadDir, "Messages in transit are lost here. Neighbours send those that they still hold."},
	{"history", indexDir, "The message history is lost, with its attachments. Peers resend unexpired messages."},
	{"message_keys", "users/*/vault", "A user's earlier messages may be unreadable."},
	{"user_keys", "users", "A user's keys are lost. If the user cannot log in, an admin has to invite them again."},
	{"admin", "admin", "Admin keys or records are lost. Use another admin's node, or the recovery phrase."},
	{"other", "*", "Settings or other records are lost. Run outrider doctor, and check the node's settings."},
}

const unnamedEffect = "More files are lost with their names. They can include users' keys and attachments."

// within reports whether a file, or one of its folders, matches a pattern.
func within(name, pattern string) bool {
	for ; name != "."; name = path.Dir(name) {
		if ok, _ := path.Match(pattern, name); ok { // the patterns are constants
			return true
		}
	}
	return false
}

// inIndex reports whether a file is part of the index. The journal holds its latest changes.
func inIndex(name string) bool { return name == journalFile || within(name, indexDir) }

func kindOf(name string) lossKind {
	if inIndex(name) {
		name = indexDir
	}
	return lossKinds[slices.IndexFunc(lossKinds, func(k lossKind) bool { return within(name, k.pattern) })]
}

// Lines lists the losses for people: each effect, followed by its files.
func (d *Damage) Lines() (lines []string) {
	for _, kind := range lossKinds {
		heading := []string{kind.effect}
		for _, l := range d.Lost {
			if l.Kind == kind.name {
				lines = append(append(lines, heading...), fmt.Sprintf("  %s: %d of %d bytes", l.File, l.Bytes, l.Size))
				heading = nil
			}
		}
	}
	if d.Unnamed > 0 {
		lines = append(lines, unnamedEffect, fmt.Sprintf("  %d files and folders", d.Unnamed))
	}
	return lines
}

// A salvage decides what becomes of the files of a damaged backup. The aim is a directory
// that the node recovers from, and in which nothing that was erased is back:
//
//   - Attachments, payloads and vault pages are verified piece by piece when they are read.
//     They are kept with zeros in their gaps.
//   - The index is restored whole or not at all. Its newer files record deletions and
//     changes, so without one of them older values would return.
//   - Any other file is restored whole or not at all.
type salvage struct {
	damage  Damage
	drop    []string // files to remove
	recheck []string // files of blobs with gaps
	twins   []string // lost files whose copy (store/keep) is whole
	blank   []string // lost files whose absence would mean something else than damage
}

// assess returns nil for an intact backup.
func assess(report backup.Report) (*salvage, error) {
	missing := map[string]int64{}
	for _, f := range report.Files {
		missing[f.Name] = f.Missing
	}
	whole := func(name string) bool {
		n, listed := missing[name]
		return listed && n == 0
	}
	switch hasKey := whole(stateName) || whole(stateName+keep.Ext); {
	case report.Err() == nil && hasKey:
		return nil, nil
	case report.Err() == nil:
		return nil, fmt.Errorf("board: there is no node in this backup: %w", backup.ErrDamaged)
	case !hasKey:
		return nil, fmt.Errorf("board: %w: %w", ErrNodeKeyLost, report.Err())
	}
	s := &salvage{damage: Damage{Cut: report.Cut, BadBytes: report.BadBytes, Lost: []Loss{}, Unnamed: report.Unnamed}}
	indexLost := report.UnnamedEssential > 0 || slices.ContainsFunc(report.Files, func(f backup.File) bool { return f.Missing > 0 && within(f.Name, indexDir) })
	for _, f := range report.Files {
		lost := f.Missing
		if indexLost && inIndex(f.Name) {
			s.drop = append(s.drop, f.Name)
			lost = f.Size
		} else if lost > 0 {
			lost = s.salvageFile(f, whole(twinOf(f.Name)))
		}
		if lost > 0 {
			s.damage.Lost = append(s.damage.Lost, Loss{File: f.Name, Kind: kindOf(f.Name).name, Bytes: lost, Size: f.Size})
		}
		// Without its anchor a vault would pass for a new one, and the history for readable.
		if user := path.Dir(f.Name); path.Dir(user) == "users" {
			anchor := path.Join(user, "vault", anchorName)
			if !whole(anchor) && (missing[anchor] > 0 || report.Unnamed > 0) && !slices.Contains(s.blank, anchor) {
				s.blank = append(s.blank, anchor)
			}
		}
	}
	if _, listed := missing[stateName]; !listed { // its copy is whole
		s.twins = append(s.twins, stateName)
	}
	s.damage.Incomplete = len(s.damage.Lost) > 0 || report.Unnamed > 0
	return s, nil
}

// salvageFile decides on a file with gaps, and returns how many of its bytes are lost.
func (s *salvage) salvageFile(f backup.File, twinIsWhole bool) (lost int64) {
	name := strings.TrimSuffix(f.Name, keep.Ext)
	switch pages := within(name, "users/*/vault/pages"); {
	case within(name, blobsDir):
		s.recheck = append(s.recheck, f.Name)
		return f.Missing
	case pages && twinIsWhole: // the vault repairs one from the other
		return 0
	case pages, name == journalFile, within(name, payloadDir):
		return f.Missing
	}
	s.drop = append(s.drop, f.Name)
	switch {
	case twinIsWhole && f.Name != name: // a copy, which the node writes again
		return 0
	case twinIsWhole && name != settingsName: // whose copy is of the node's last start
		s.twins = append(s.twins, name)
		return 0
	case name == silenceName: // radio silence goes on if its order is unreadable, and ends if there is none
		s.blank = append(s.blank, name)
	}
	return f.Size
}

// twinOf names the other of a file that is kept twice.
func twinOf(name string) string {
	if original, ok := strings.CutSuffix(name, keep.Ext); ok {
		return original
	}
	return name + keep.Ext
}

// apply carries the decisions out in the folder that the backup was unpacked to, and
// records the losses where outrider doctor finds them.
func (s *salvage) apply(dir string) error {
	at := func(name string) string { return filepath.Join(dir, filepath.FromSlash(name)) }
	var err error
	for _, name := range s.drop {
		err = errors.Join(err, os.RemoveAll(at(name)))
	}
	for _, name := range s.twins {
		_, _, readErr := keep.Read(at(name), nil, nil) // writes the file from its copy
		if !errors.Is(readErr, keep.ErrDamaged) {      // it was so before the backup: the node deals with it
			err = errors.Join(err, readErr)
		}
	}
	for _, name := range s.blank {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(at(name)), 0o700), keep.Replace(at(name), nil))
	}
	for _, name := range s.recheck {
		err = errors.Join(err, store.RecheckBlob(at(name)))
	}
	if err != nil {
		return fmt.Errorf("board: %w", err)
	}
	shelf := keep.NewShelf(dir, at("damaged"))
	notes := s.damage.Lost[max(0, len(s.damage.Lost)-maxNotes):] // attachments sort before keys
	for _, l := range notes {
		shelf.LoseNote(at(l.File), fmt.Sprintf("%s%d of %d bytes", notRestored, l.Bytes, l.Size))
	}
	if more := len(s.damage.Lost) - len(notes) + s.damage.Unnamed; more > 0 {
		shelf.LoseNote(at("other files"), fmt.Sprintf("%s%d more files", notRestored, more))
	}
	return nil
}

// notRestored begins each note that apply leaves.
const notRestored = "not restored from a damaged backup: "

// LostInBackup tells a note about an incomplete restore from one about this machine's disk.
func LostInBackup(n keep.Note) bool { return strings.HasPrefix(n.Done, notRestored) }

// maxNotes is how many lost files are recorded by name. Each note rewrites the list.
const maxNotes = 100
