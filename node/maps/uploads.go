package maps

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
)

// UploadLife is how long an upload that has stopped is kept.
const UploadLife = 24 * time.Hour

// An Upload is a map that may arrive over several connections. Each sender has at most one at a time.
type Upload struct {
	Name, By   string // the map's name, and its sender
	Key        string // the sender's identifier for this exact file
	Size, Have int64  // the map's total size, and the bytes received so far
}

// A part is an unfinished upload in the folder. All its fields are encoded in the file's name,
// including the number of bytes that are safely stored. So one rename commits more bytes, and
// bytes that a power cut left half-written are never counted.
type part struct {
	by, key    string // digests of Upload.By and Upload.Key
	size, have int64  // the total size, and the bytes that are safely stored
	name       string
}

func digest(s string) string { return fmt.Sprintf("%.12x", sha256.Sum256([]byte(s))) }

func (p part) file() string {
	return fmt.Sprintf(".part-%s-%s-%d-%d-%s", p.by, p.key, p.size, p.have, p.name)
}

func parsePart(file string) (p part, ok bool) {
	w := strings.SplitN(file, "-", 6)
	if len(w) < 6 {
		return p, false
	}
	p = part{by: w[1], key: w[2], name: w[5]}
	p.size, _ = strconv.ParseInt(w[3], 10, 64) // an invalid number fails the round trip below
	p.have, _ = strconv.ParseInt(w[4], 10, 64)
	return p, p.file() == file && p.have <= p.size && Named(p.name)
}

// uploads returns the parts by sender, and deletes those that are older than UploadLife.
func (f *Folder) uploads() map[string]part {
	all := map[string]part{}
	entries, _ := os.ReadDir(f.dir) // on error, there are no uploads
	for _, e := range entries {
		p, ok := parsePart(e.Name())
		if !ok {
			continue
		}
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()).Abs() > UploadLife {
			_ = os.Remove(f.path(e.Name())) // on failure, retried next time
		} else if err == nil && info.Size() >= p.have {
			all[p.by] = p
		}
	}
	return all
}

// Begun returns a sender's unfinished upload, without its key.
func (f *Folder) Begun(by string) (Upload, bool) {
	p, ok := f.uploads()[digest(by)]
	return Upload{Name: p.name, By: by, Size: p.size, Have: p.have}, ok
}

// GiveUp deletes a sender's upload. If the upload is still being written, that write fails.
func (f *Folder) GiveUp(by string) {
	for range 2 { // try twice, since a concurrent write may rename the file between listing and removal
		if p, ok := f.uploads()[digest(by)]; ok {
			_ = os.Remove(f.path(p.file())) // on failure, it expires after UploadLife
		}
	}
}

// find returns the stored part of an upload, and an error if the upload would be refused. It
// deletes a different upload of the same sender.
func (f *Folder) find(u Upload) (part, error) {
	p := part{by: digest(u.By), key: digest(u.Key), size: u.Size, name: u.Name}
	here := f.uploads()[p.by]
	p.have = here.have
	if p == here {
		return p, f.prepare(u.Name, u.Size, p.have)
	}
	err := f.prepare(u.Name, u.Size, here.have)
	p.have = 0
	if err == nil {
		f.GiveUp(u.By)
	}
	return p, err
}

// Has returns the offset at which an upload resumes. Like Takes, it returns an error if the map
// would be refused.
func (f *Folder) Has(u Upload) (int64, error) {
	if !f.adding.TryLock() {
		return 0, ErrBusy
	}
	defer f.adding.Unlock()
	p, err := f.find(u)
	return p.have, err
}

// GoOn continues an upload with the bytes in r, which start at offset u.Have, and adds the map
// once it is complete. If r ends early, the received bytes are kept.
func (f *Folder) GoOn(u Upload, r io.Reader) (Map, error) {
	if !f.adding.TryLock() {
		return Map{}, ErrBusy
	}
	defer f.adding.Unlock()
	p, err := f.find(u)
	if err == nil && p.have != u.Have {
		err = ErrOffset
	}
	r = io.LimitReader(r, p.size-p.have)
	if err == nil && p.have == 0 {
		r, err = checkBeginning(u.Name, r)
	}
	if err != nil {
		return Map{}, err
	}
	file, err := os.OpenFile(f.path(p.file()), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return Map{}, failed("add", err)
	}
	defer file.Close()
	_, err = f.receive(file, r, p.have, func(have int64) error {
		was := p.file()
		p.have = have
		return os.Rename(f.path(was), f.path(p.file()))
	})
	switch {
	case errors.Is(err, ErrNoRoom): // free the space for messages
		f.GiveUp(u.By)
		return Map{}, err
	case errors.Is(err, os.ErrNotExist), err == nil && p.have < p.size: // given up meanwhile, or cut short
		return Map{}, ErrOffset
	case err != nil:
		return Map{}, err
	}
	defer f.GiveUp(u.By) // deletes the part unless finish has renamed it
	return f.finish(file, p.size, p.file(), u.Name, u.By)
}
