package compliance

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	"outrider/mesh/envelope/content"
	"outrider/store/keep"
)

// An Attachment is the archive's decrypted copy of a file that was sent in a message.
type Attachment struct {
	Path   string // absolute
	SHA256 [32]byte
	Size   int64
}

// Attach writes a file into the attachments directory and returns when it is on disk. The file
// name includes messageTime, so that a retry after a crash finds the same file and does not
// write it twice. An existing file with that name and content is reused. If its content
// differs, the timestamp in the name is advanced by a millisecond.
func (j *Journal) Attach(messageTime time.Time, name string, content io.Reader) (Attachment, error) {
	a, err := j.attach(messageTime, name, content)
	if err != nil {
		return a, fmt.Errorf("compliance: write attachment: %w", wrapDiskFull(err))
	}
	return a, nil
}

func (j *Journal) attach(at time.Time, name string, content io.Reader) (a Attachment, err error) {
	part, err := keep.CreateTemp(j.o.Attachments, attachTemp+"*")
	if err != nil {
		return a, err
	}
	defer func() { err = errors.Join(err, discard(part)) }()
	sum := sha256.New()
	if a.Size, err = io.Copy(io.MultiWriter(part, sum), content); err != nil {
		return a, err
	}
	a.SHA256 = [32]byte(sum.Sum(nil))
	return j.commitAttachment(a, part, at.UTC(), name)
}

// discard removes a temporary file. A failure is reported, because the file holds plaintext.
func discard(part *keep.Pending) error {
	part.Discard()
	if err := os.Remove(part.Name()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// maxNameAttempts is how many timestamps, a millisecond apart, are tried for a file name.
const maxNameAttempts = 1000

// commitAttachment gives the temporary file its final name. It never replaces another file.
func (j *Journal) commitAttachment(a Attachment, part *keep.Pending, at time.Time, name string) (Attachment, error) {
	for i := range maxNameAttempts {
		a.Path = filepath.Join(j.o.Attachments, AttachmentName(at.Add(time.Duration(i)*time.Millisecond), name))
		if err := part.CommitNew(a.Path); !errors.Is(err, fs.ErrExist) {
			return a, err
		}
		if matchesFileOnDisk(a) {
			return a, keep.SyncDir(j.o.Attachments)
		}
	}
	return a, fmt.Errorf("%d files of this name in one second", maxNameAttempts)
}

// matchesFileOnDisk reports whether the file at a.Path has the size a.Size and the hash a.SHA256.
func matchesFileOnDisk(a Attachment) bool {
	f, err := os.Open(a.Path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	sum := hash.Hash(sha256.New())
	n, err := io.Copy(sum, f)
	return err == nil && n == a.Size && [32]byte(sum.Sum(nil)) == a.SHA256
}

// AttachmentName returns the file name of an archived attachment: a 17-digit timestamp and the
// sanitised original name. A name that would exceed MaxName is truncated before its extension.
func AttachmentName(at time.Time, name string) string {
	at = at.UTC()
	stamp := at.Format("20060102150405") + fmt.Sprintf("%03d", at.Nanosecond()/int(time.Millisecond))
	prefix := "attachment_" + stamp + "_"
	name = content.SafeName(name)
	room := MaxName - len(prefix)
	if len(name) <= room {
		return prefix + name
	}
	ext := filepath.Ext(name)
	if len(ext) > 32 {
		ext = ""
	}
	stem := truncateUTF8(strings.TrimSuffix(name, ext), room-len(ext))
	return prefix + stem + ext
}

// truncateUTF8 shortens s to at most n bytes without splitting a character.
func truncateUTF8(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}
