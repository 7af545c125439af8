package export

import (
	"bufio"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime/quotedprintable"
	"os"
	"strings"
	"time"
	"unicode"

	"outrider/mesh/envelope/content"
	"outrider/mesh/lazyregexp"
	"outrider/offline/compliance"
	"outrider/offline/compliance/inquiry"
)

// Mails returns a Writer that exports each record as an email file (RFC 5322) in dir, with the
// record's attachment, which is read from archive. The recipients are the users who could see
// the record, according to cast, the archive's membership history.
func Mails(dir *os.Root, archive compliance.Options, cast *inquiry.Cast) Writer {
	return &mails{dir: dir, from: archive, cast: cast}
}

// mails is the Writer that Mails returns.
type mails struct {
	dir  *os.Root
	from compliance.Options // the archive
	cast *inquiry.Cast
	n    int // emails written
}

// domain is a reserved domain to which no email can be delivered (RFC 2606).
const domain = "@outrider.invalid"

func (m *mails) Add(_ []byte, r *compliance.Record) error {
	file, err := m.from.OpenCopy(r)
	if err == nil {
		defer file.Close()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	m.n++
	return create(m.dir, fmt.Sprintf("%07d.eml", m.n), func(w *bufio.Writer) error {
		m.writeHeaders(w, r)
		if file == nil {
			return textPart(w, Body(r))
		}
		boundary := "=_" + rand.Text() // "=_" occurs in neither quoted-printable nor base64
		fmt.Fprintf(w, "Content-Type: multipart/mixed; boundary=\"%s\"\r\n\r\n--%[1]s\r\n", boundary)
		if err := textPart(w, Body(r)); err != nil {
			return err
		}
		fmt.Fprintf(w, "\r\n--%s\r\n", boundary)
		err := filePart(w, content.SafeName(r.File.Filename), file)
		fmt.Fprintf(w, "--%s--\r\n", boundary)
		return err
	})
}

func (m *mails) Close() error { return nil }

// create creates a file and calls write to fill it. That function may ignore write errors,
// because bufio.Writer returns the first one from Flush.
func create(dir *os.Root, name string, write func(*bufio.Writer) error) error {
	f, err := dir.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	return errors.Join(write(w), w.Flush(), f.Close())
}

func (m *mails) writeHeaders(w io.Writer, r *compliance.Record) {
	field := func(name, value string) {
		if value != "" {
			fmt.Fprintf(w, "%s: %s\r\n", name, value)
		}
	}
	sender := compliance.Person{ID: r.X().From, Name: r.Sender}
	var to []string
	for _, p := range m.cast.Witnesses(r) {
		if p.Person != sender {
			to = append(to, address(p.Person))
		}
	}
	if to == nil {
		to = []string{address(sender)}
	}
	field("From", address(sender))
	field("To", strings.Join(to, ",\r\n "))
	field("Date", inquiry.Time(r).Format(time.RFC1123Z))
	field("Subject", phrase(m.cast.Where(r)+": "+Kind(r), 45))
	field("Message-ID", "<"+atom(r.MessageID)+domain+">")
	if about := r.About(); about != "" {
		field("In-Reply-To", "<"+atom(about)+domain+">")
		field("References", "<"+atom(about)+domain+">")
	}
	field("X-Outrider-Record", fmt.Sprint(r.X().N))
	field("X-Outrider-Conversation", atom(r.VGroupID))
	field("MIME-Version", "1.0")
}

func address(p compliance.Person) string {
	local := p.ID
	if local == "" {
		local = p.Name
	}
	return phrase(p.Name, 300) + " <" + atom(local) + domain + ">"
}

// atom percent-encodes everything but ASCII letters and digits, which makes s safe in any
// header field.
func atom(s string) string {
	var b strings.Builder
	for _, c := range []byte(s[:min(len(s), compliance.MaxName)]) {
		if c < 0x80 && (unicode.IsLetter(rune(c)) || unicode.IsDigit(rune(c))) {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	if b.Len() == 0 {
		return "unknown"
	}
	return b.String()
}

var plainWords = lazyregexp.New(`^[A-Za-z0-9]+( [A-Za-z0-9]+)*$`)

// phrase encodes s for a header field. Unless s is short plain text, it becomes RFC 2047
// encoded words of at most wordBytes bytes of s each. Package mime is not used, because it
// would pass through text that merely looks like an encoded word.
func phrase(s string, wordBytes int) string {
	if len(s) <= wordBytes && plainWords().MatchString(s) {
		return s
	}
	var words []string
	var word []byte
	flush := func() {
		words = append(words, "=?utf-8?b?"+base64.StdEncoding.EncodeToString(word)+"?=")
		word = nil
	}
	for _, r := range s {
		if unicode.IsControl(r) {
			r = ' '
		}
		if len(word)+len(string(r)) > wordBytes {
			flush()
		}
		word = append(word, string(r)...)
	}
	if word != nil {
		flush()
	}
	return strings.Join(words, "\r\n ")
}

func textPart(w io.Writer, text string) error {
	fmt.Fprint(w, "Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n")
	q := quotedprintable.NewWriter(w)
	q.Binary = true // preserve line endings
	_, err := io.WriteString(q, text)
	return errors.Join(err, q.Close())
}

func filePart(w io.Writer, name string, file io.Reader) error {
	fmt.Fprintf(w, "Content-Type: application/octet-stream\r\nContent-Transfer-Encoding: base64\r\nContent-Disposition: attachment;\r\n filename*=utf-8''%s\r\n\r\n",
		strings.ReplaceAll(atom(name), "%2E", "."))
	in := bufio.NewReaderSize(file, 64<<10)
	var raw [57]byte // encodes to a line of 76 characters
	var line []byte
	for {
		n, err := io.ReadFull(in, raw[:])
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		line = append(base64.StdEncoding.AppendEncode(line[:0], raw[:n]), "\r\n"...)
		if _, err := w.Write(line); err != nil {
			return err
		}
	}
}
