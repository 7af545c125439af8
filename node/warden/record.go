package warden

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/mesh/identity"
)

// The record has a line for each entry: JSON, filled up to a multiple of 64 bytes, sealed,
// in base64. A line begins with its line feed, so that one which a power cut has torn takes no
// other with it.
const recordFile = "admin/record"

// Limits of the record.
const (
	maxListed = 32  // texts of one entry; a longer list takes several entries
	maxText   = 300 // bytes of one of them
	// maxGuesses is how many wrong guesses in a row are written down. More would only
	// let who knows no password fill the disk.
	maxGuesses = 30
	window     = 256 << 10 // bytes read at once; more than any line has
)

// An Entry is one act.
type Entry struct {
	At      time.Time `json:"at"` // by the node's clock
	Via     string    `json:"via"`
	From    string    `json:"from,omitempty"` // address of the page's browser
	Act     string    `json:"act"`            // the call without /v1/, or the command where no node ran
	About   []string  `json:"about,omitempty"`
	Changes []string  `json:"changes,omitempty"` // in plain words
	Refused string    `json:"refused,omitempty"` // code of the error
}

func (e Entry) guess() bool {
	return e.Refused == "bad_password" || e.Refused == "bad_second" || e.Refused == "paper_only"
}

var recording sync.Mutex

func clipped(list []string) []string {
	out := make([]string, len(list))
	for i, text := range list {
		out[i] = strings.ToValidUTF8(text[:min(len(text), maxText)], "")
	}
	return out
}

// Note writes an act down. It is on the disk when Note returns.
func (w Warden) Note(e Entry) error {
	if !w.home.IsAdmin() {
		return nil
	}
	recording.Lock()
	defer recording.Unlock()
	if e.guess() {
		last, err := w.Record(0, maxGuesses)
		if err == nil && len(last.Entries) == maxGuesses && !slices.ContainsFunc(last.Entries, func(e Entry) bool { return !e.guess() }) {
			return nil
		}
	}
	e.At = w.now().UTC().Truncate(time.Second)
	about, changes := clipped(e.About), clipped(e.Changes)
	if e.Refused != "" {
		about, changes = about[:min(len(about), 4)], nil
	}
	var lines []byte
	for more := true; more; more = len(about)+len(changes) > 0 {
		a, c := min(len(about), maxListed), min(len(changes), maxListed)
		e.About, about, e.Changes, changes = about[:a], about[a:], changes[:c], changes[c:]
		plain, err := json.Marshal(e)
		if err != nil {
			return err
		}
		plain = append(plain, bytes.Repeat([]byte{' '}, -len(plain)&63)...)
		sealed := identity.Seal(w.key(identity.LabelAdminRecord), plain, identity.LabelAdminRecord.Prefix())
		lines = base64.RawStdEncoding.AppendEncode(append(lines, '\n'), sealed)
	}
	f, err := os.OpenFile(w.home.Place(recordFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("write the audit log: %w", err)
	}
	_, err = f.Write(lines)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("write the audit log: %w", err)
	}
	return nil
}

// A Page is a stretch of the record.
type Page struct {
	Entries []Entry // the newest first
	Damaged int     // lines among them that cannot be read
	Before  int64   // asks for the older ones; 0: there are none
}

// Record reads at most limit entries before a place, 0 being the end. Its cost does not grow with the record.
func (w Warden) Record(before int64, limit int) (p Page, err error) {
	f, err := os.Open(w.home.Place(recordFile))
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return p, fmt.Errorf("read the audit log: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return p, fmt.Errorf("read the audit log: %w", err)
	}
	if before <= 0 || before > info.Size() {
		before = info.Size()
	}
	start := max(0, before-window)
	raw := make([]byte, before-start)
	if _, err := f.ReadAt(raw, start); err != nil {
		return p, fmt.Errorf("read the audit log: %w", err)
	}
	p = readLines(w.key(identity.LabelAdminRecord), raw, start == 0, limit)
	p.Before += start
	return p, nil
}

// readLines reads raw from its end. Unless it is whole, it may begin within a line.
func readLines(key [32]byte, raw []byte, whole bool, limit int) (p Page) {
	size := len(raw)
	for len(raw) > 0 && len(p.Entries) < limit {
		at := bytes.LastIndexByte(raw, '\n')
		if at < 0 && !whole && len(raw) < size {
			break
		}
		var e Entry
		plain, err := base64.RawStdEncoding.AppendDecode(nil, raw[at+1:])
		if err == nil {
			plain, err = identity.Open(key, plain, identity.LabelAdminRecord.Prefix())
		}
		if err == nil && json.Unmarshal(plain, &e) == nil {
			p.Entries = append(p.Entries, e)
		} else {
			p.Damaged++
		}
		raw = raw[:max(at, 0)]
	}
	p.Before = int64(len(raw))
	return p
}

// Since gives each readable entry behind an offset, oldest first, with the offset of its
// end. It starts anew if the log has become shorter. each must not write to the log.
func (w Warden) Since(offset int64, each func(e Entry, end int64)) (damaged int, err error) {
	recording.Lock()
	defer recording.Unlock()
	f, err := os.Open(w.home.Place(recordFile))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read the audit log: %w", err)
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() < offset {
		offset = 0
	}
	key, in := w.key(identity.LabelAdminRecord), bufio.NewReader(io.NewSectionReader(f, offset, 1<<62))
	for err == nil {
		var line []byte
		line, err = in.ReadBytes('\n')
		text := bytes.TrimSuffix(line, []byte("\n"))
		p := readLines(key, text, true, 1)
		if damaged += p.Damaged; len(p.Entries) > 0 {
			each(p.Entries[0], offset+int64(len(text)))
		}
		offset += int64(len(line))
	}
	if errors.Is(err, io.EOF) {
		return damaged, nil
	}
	return damaged, fmt.Errorf("read the audit log: %w", err)
}
