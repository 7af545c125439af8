package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"outrider/offline/compliance"
)

// Thresholds of the archive checks.
const (
	archiveBehind    = time.Hour // how long copies may wait, with no archiver seen, before a finding
	archiveFreeMin   = 64 << 20  // bytes of free disk space needed for the next files
	archiveVerifyMax = 256 << 20 // bytes of journals to verify; larger archives need `outrider archive verify`
)

// Archive is the running node's report on one archive user, who receives the compliance copy of
// all messages.
type Archive struct {
	Reader  string           // name of the archive user
	Keys    bool             // the archive user's keys have arrived at this node
	Here    bool             // the archive user is hosted on this node
	Waiting int              // number of copies not yet archived
	Oldest  time.Time        // time of the oldest waiting copy; zero if unknown
	Folder  string           // the archiver's output directory; empty if no archiver was seen
	Head    *compliance.Head // the archive's last record; nil if unknown
	Seen    time.Time        // when an archiver was last seen

	Absent  bool      // this node has no current keys of the archive user
	Refuses bool      // Absent, and the policy lets only emergencies go
	Stops   time.Time // when Refuses begins; zero unless that is within days
}

// checkArchive checks the archive of each archive user that the policies name.
func checkArchive(_ context.Context, e Env) (out []Finding) {
	for _, w := range e.Running.Warnings {
		if w.Code == "archive_stops_elsewhere" {
			out = append(out, found("archive-stops-elsewhere", "users", w.Name))
		}
	}
	for _, a := range e.Running.Archives {
		switch {
		case a.Refuses:
			out = append(out, found("archive-refuses", "reader", a.Reader))
		case a.Absent:
			out = append(out, found("archive-absent", "reader", a.Reader))
		case !a.Stops.IsZero():
			out = append(out, found("archive-stops", "reader", a.Reader, "when", a.Stops.UTC().Format("2006-01-02 15:04 UTC")))
		case !a.Keys:
			out = append(out, found("archive-keys", "reader", a.Reader))
		}
		if late := a.Waiting > 0 && e.Now().Sub(a.Oldest) > archiveBehind && e.Now().Sub(a.Seen) > archiveBehind; a.Here && late {
			out = append(out, found("archive-behind", "reader", a.Reader, "count", fmt.Sprint(a.Waiting)))
		}
		if a.Folder != "" {
			out = append(out, checkArchiveDir(a.Folder, a.Head)...)
		}
	}
	return out
}

// checkArchiveDir checks that an archive directory is writable, has space and is unaltered.
// knownHead identifies the archive's last record according to the node. If knownHead is nil, a
// changed last record cannot be detected.
func checkArchiveDir(dir string, knownHead *compliance.Head) []Finding {
	st, err := os.Stat(dir)
	switch {
	case err == nil && !st.IsDir(), errors.Is(err, os.ErrNotExist):
		return []Finding{found("archive-folder", "folder", dir, "why", "it is not there")}
	case err != nil:
		return nil // this account may not inspect the directory
	}
	if err := unix.Access(dir, unix.W_OK|unix.X_OK); errors.Is(err, unix.EROFS) {
		return []Finding{found("archive-folder", "folder", dir, "why", "its disk is mounted read-only")}
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err == nil && fs.Bavail*uint64(fs.Bsize) < archiveFreeMin {
		return []Finding{found("archive-full", "folder", dir, "free", fmt.Sprintf("%d MB", fs.Bavail*uint64(fs.Bsize)/1e6))}
	}
	size, others, err := journalSize(dir)
	if err != nil || size > archiveVerifyMax {
		return nil
	}
	if size == 0 || others {
		knownHead = nil // the last record may be in a journal file with another prefix, which is not verified here
	}
	rep, err := compliance.Verify(compliance.Options{Dir: dir}, knownHead, nil)
	if err != nil || rep.Sound() {
		return nil
	}
	for _, f := range rep.Findings {
		if !f.Note {
			where := f.File
			if f.Line > 0 {
				where += fmt.Sprintf(":%d", f.Line)
			}
			return []Finding{found("archive-broken", "folder", dir, "where", where, "what", f.Text)}
		}
	}
	return nil
}

// journalSize returns the total size of an archive's journal files, and whether any of them
// lacks the default prefix.
func journalSize(dir string) (n int64, others bool, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.log"))
	for _, f := range files {
		st, serr := os.Stat(f)
		if serr != nil {
			return 0, false, serr
		}
		n += st.Size()
		name := filepath.Base(f)
		others = others || name != compliance.DefaultPrefix+".log" && !strings.HasPrefix(name, compliance.DefaultPrefix+"_")
	}
	return n, others, err
}
