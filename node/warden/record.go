package warden

import (
	"bufio"
	"bytes"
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
	"outrider/node/internal/base/sealedlog"
)

// auditLogFile is in the format of package sealedlog. Each record is an Entry in JSON, padded to
// a multiple of 64 bytes.
const auditLogFile = "admin/record"

// Limits of the audit log.
const (
	maxListed = 32  // strings in each list of an entry; a longer list is split over several entries
	maxText   = 300 // bytes in one such string
	// maxGuesses is how many consecutive wrong guesses are logged. Logging more would let an
	// attacker without the password fill the disk.
	maxGuesses = 30
	readWindow = 256 << 10 // bytes read at once; more than the longest line
)

// An Entry is one admin action in the audit log.
type Entry struct {
	At      time.Time `json:"at"`                // by the node's clock
	Via     string    `json:"via"`               // how the action was requested: ViaPage, ViaCommand or ViaToken
	From    string    `json:"from,omitempty"`    // the browser's address, if the action came from the admin page
	Act     string    `json:"act"`               // the API path without /v1/, or the command if no node was running
	About   []string  `json:"about,omitempty"`   // what the action applied to
	Changes []string  `json:"changes,omitempty"` // descriptions for the reader
	Refused string    `json:"refused,omitempty"` // the error code, if the action was refused
}

// wrongGuess reports whether e records a wrong password or 2FA code.
func (e Entry) wrongGuess() bool {
	return e.Refused == "bad_password" || e.Refused == "bad_second" || e.Refused == "paper_only"
}

// auditLogMu is held while the audit log is appended to, and while Since reads it.
var auditLogMu sync.Mutex

func truncateEach(list []string) []string {
	out := make([]string, len(list))
	for i, text := range list {
		out[i] = strings.ToValidUTF8(text[:min(len(text), maxText)], "")
	}
	return out
}

// Note appends an action to the audit log, and syncs it to disk. It does nothing on a node
// without an admin key.
func (w Warden) Note(e Entry) error {
	if !w.home.IsAdmin() {
		return nil
	}
	auditLogMu.Lock()
	defer auditLogMu.Unlock()
	if e.wrongGuess() {
		last, err := w.Record(0, maxGuesses)
		if err == nil && len(last.Entries) == maxGuesses && !slices.ContainsFunc(last.Entries, func(e Entry) bool { return !e.wrongGuess() }) {
			return nil
		}
	}
	e.At = w.now().UTC().Truncate(time.Second)
	about, changes := truncateEach(e.About), truncateEach(e.Changes)
	if e.Refused != "" {
		about, changes = about[:min(len(about), 4)], nil
	}
	var records [][]byte
	for more := true; more; more = len(about)+len(changes) > 0 {
		a, c := min(len(about), maxListed), min(len(changes), maxListed)
		e.About = about[:a]
		about = about[a:]
		e.Changes = changes[:c]
		changes = changes[c:]
		plain, err := json.Marshal(e)
		if err != nil {
			return err
		}
		plain = append(plain, bytes.Repeat([]byte{' '}, -len(plain)&63)...)
		records = append(records, plain)
	}
	key := w.key(identity.LabelAdminRecord)
	if err := sealedlog.Append(w.home.Place(auditLogFile), key, identity.LabelAdminRecord, records...); err != nil {
		return fmt.Errorf("write the audit log: %w", err)
	}
	return nil
}

// A Page is a run of consecutive entries of the audit log.
type Page struct {
	Entries []Entry // newest first
	Damaged int     // unreadable lines among them
	Before  int64   // pass to Record for older entries; 0 if there are none
}

// Record reads at most limit entries that precede the file offset endOffset, where 0 means the
// end of the log. Its cost does not grow with the log's size.
func (w Warden) Record(endOffset int64, limit int) (p Page, err error) {
	f, err := os.Open(w.home.Place(auditLogFile))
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
	if endOffset <= 0 || endOffset > info.Size() {
		endOffset = info.Size()
	}
	start := max(0, endOffset-readWindow)
	raw := make([]byte, endOffset-start)
	if _, err := f.ReadAt(raw, start); err != nil {
		return p, fmt.Errorf("read the audit log: %w", err)
	}
	p = readLines(w.key(identity.LabelAdminRecord), raw, start == 0, limit)
	p.Before += start
	return p, nil
}

// readLines decodes up to limit entries from the end of raw. Unless startsAtLine is set, raw
// may begin in the middle of a line.
func readLines(key [32]byte, raw []byte, startsAtLine bool, limit int) (p Page) {
	size := len(raw)
	for len(raw) > 0 && len(p.Entries) < limit {
		at := bytes.LastIndexByte(raw, '\n')
		if at < 0 && !startsAtLine && len(raw) < size {
			break
		}
		var e Entry
		plain, err := sealedlog.Open(raw[at+1:], key, identity.LabelAdminRecord)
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

// Since calls visit for every readable entry after the given file offset, oldest first, with
// the offset of the entry's end. It starts from the beginning if the log has become shorter
// than the offset. visit must not write to the log. Since returns the number of unreadable
// lines.
func (w Warden) Since(offset int64, visit func(e Entry, end int64)) (damaged int, err error) {
	auditLogMu.Lock()
	defer auditLogMu.Unlock()
	f, err := os.Open(w.home.Place(auditLogFile))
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
		damaged += p.Damaged
		if len(p.Entries) > 0 {
			visit(p.Entries[0], offset+int64(len(text)))
		}
		offset += int64(len(line))
	}
	if errors.Is(err, io.EOF) {
		return damaged, nil
	}
	return damaged, fmt.Errorf("read the audit log: %w", err)
}
