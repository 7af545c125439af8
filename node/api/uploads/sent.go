package uploads

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"time"
)

// sentTime is the modification time of an upload that was sent. The mark survives a
// restart and the link to its message does not, so the upload is removed then.
var sentTime = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// A sending is the message that an upload has become.
type sending struct {
	at    time.Time
	alive func() bool
}

// Sent keeps an upload, for a client that repeats its request, only while alive says that
// its message can be read.
func (u *Upload) Sent(alive func() bool) {
	f := u.folder
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.sent == nil {
		f.sent = map[string]sending{}
	}
	f.sent[u.path] = sending{time.Now(), alive}
	if os.Chtimes(u.path, sentTime, sentTime) != nil {
		_ = os.Remove(u.path) // the message has the content
	}
}

// expire removes an upload whose time or message is over. One from the future, after the
// clock was set back, ends likewise.
func (f *Folder) expire(path string, now time.Time) {
	f.mu.Lock()
	s, sent := f.sent[path]
	f.mu.Unlock()
	alive := sent && s.alive() // takes chat's lock

	f.mu.Lock()
	defer f.mu.Unlock()
	info, err := os.Stat(path)
	if err != nil || !f.sent[path].at.Equal(s.at) {
		return
	}
	last := info.ModTime()
	if alive && last.Equal(sentTime) {
		last = s.at
	}
	if now.Sub(last).Abs() > Lifetime {
		_ = os.Remove(path) // tried again at the next sweep
	}
}

func (f *Folder) forgetRemoved() {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.sent, func(path string, _ sending) bool {
		_, err := os.Stat(path)
		return errors.Is(err, fs.ErrNotExist)
	})
}
