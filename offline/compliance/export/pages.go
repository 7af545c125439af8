package export

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"html"
	"io"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/offline/compliance"
	"outrider/offline/compliance/inquiry"
)

// Pages returns a Writer that exports static HTML to dir: index.html, each conversation in time
// order, and the attachments, which are read from archive. cast is the archive's membership
// history. The pages have no scripts and load nothing from the network. The lines in note are
// shown on the index page, to describe the query and the archive's signature.
//
// Records are spooled to a temporary file until Close. Only their offsets, ids and readers stay
// in memory.
func Pages(dir *os.Root, archive compliance.Options, cast *inquiry.Cast, note []string) (Writer, error) {
	spool, err := dir.OpenFile(".records", os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	p := &pages{dir: dir, from: archive, cast: cast, note: note, spool: spool, conversations: map[string]*conversation{}, messages: map[string]*messageState{}}
	return p, errors.Join(dir.Remove(".records"), dir.Mkdir("files", 0o700))
}

// pages is the Writer that Pages returns.
type pages struct {
	dir           *os.Root
	from          compliance.Options // the archive
	cast          *inquiry.Cast
	note          []string
	spool         *os.File                 // temporary file of the added records
	size          int64                    // bytes in spool
	conversations map[string]*conversation // by vgroupid
	messages      map[string]*messageState // by message_id
}

// A conversation lists the exported records of one chat.
type conversation struct {
	title   string // as of the newest record
	newest  int64  // time of the newest record, in Unix microseconds
	records []spooledRecord
}

// A spooledRecord is a record's time, in Unix microseconds, and its position in the spool file.
type spooledRecord struct {
	at, offset int64
	length     int
}

// A messageState says what later happened to an exported message.
type messageState struct {
	edited, recalled, quoted bool     // quoted: another record refers to the message
	readers                  []string // senders of read receipts
	link, quote              string   // URL and excerpt for the referring record to show; set when a quoted message is written
}

// perPage is the number of records on a page, few enough for a browser to open quickly.
const perPage = 1000

func (p *pages) Add(line []byte, r *compliance.Record) error {
	t, at := p.conversations[r.VGroupID], inquiry.Time(r).UnixMicro()
	if t == nil {
		t = &conversation{newest: at}
		p.conversations[r.VGroupID] = t
	}
	if at >= t.newest {
		t.title, t.newest = p.cast.Where(r), at
	}
	t.records = append(t.records, spooledRecord{at, p.size, len(line)})
	p.size += int64(len(line))
	p.messages[r.MessageID] = new(messageState)
	_, err := p.spool.Write(line)
	return err
}

// noteReference notes the effect of r on the exported message to which r refers, even if r
// itself is not exported.
func (p *pages) noteReference(_ []byte, r *compliance.Record) error {
	f := p.messages[r.About()]
	if f == nil {
		return nil
	}
	f.quoted = true
	switch Kind(r) {
	case "edit":
		f.edited = true
	case "recall":
		f.recalled = true
	case compliance.EventRead:
		if !slices.Contains(f.readers, r.Sender) {
			f.readers = append(f.readers, r.Sender)
		}
	}
	return nil
}

func (p *pages) Close() error {
	defer p.spool.Close()
	if err := errors.Join(p.from.Each(p.noteReference), p.from.Book(compliance.Reads).Each(p.noteReference)); err != nil {
		return err
	}
	ids := slices.SortedFunc(maps.Keys(p.conversations), func(a, b string) int {
		return cmp.Or(strings.Compare(p.conversations[a].title, p.conversations[b].title), strings.Compare(a, b))
	})
	for i, id := range ids {
		t := p.conversations[id]
		slices.SortStableFunc(t.records, func(a, b spooledRecord) int { return cmp.Compare(a.at, b.at) })
		for page := 0; page*perPage < len(t.records); page++ {
			if err := p.page(t, i, page); err != nil {
				return err
			}
		}
	}
	return p.write("index.html", "Archive", func(w io.Writer) error {
		for _, line := range p.note {
			printf(w, "<p>%s</p>\n", line)
		}
		printf(w, "<table>\n<tr><th>Conversation<th>Records<th>From (UTC)<th>To (UTC)\n")
		for i, id := range ids {
			t := p.conversations[id]
			printf(w, "<tr><td><a href=\"%s\"><bdi>%s</bdi></a><td>%d<td>%s<td>%s\n", pageName(i, 0), t.title, len(t.records), moment(t.records[0].at), moment(t.newest))
		}
		printf(w, "</table>\n")
		return nil
	})
}

func pageName(talk, page int) string { return fmt.Sprintf("conversation-%d-%d.html", talk+1, page+1) }

func moment(micros int64) string { return time.UnixMicro(micros).UTC().Format(time.DateTime) }

// printf is the only function that writes to a page. It HTML-escapes every string in args.
func printf(w io.Writer, format string, args ...any) {
	for i, a := range args {
		if s, ok := a.(string); ok {
			args[i] = html.EscapeString(s)
		}
	}
	fmt.Fprintf(w, format, args...)
}

const pageHead = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; img-src 'self' file:; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>%s</title>
<style>
:root { color-scheme: light dark; font: 16px/1.4 system-ui, sans-serif }
body { max-width: 46rem; margin: 1rem auto; padding: 0 1rem; overflow-wrap: anywhere }
article { margin: .6rem 0; padding: .5rem .8rem; border: 1px solid #8886; border-radius: .6rem; break-inside: avoid }
article:target { outline: 2px solid }
header, footer, blockquote { font-size: .85rem }
blockquote { margin: .3rem 0; padding-left: .6rem; border-left: 3px solid #888 }
.said { margin: .3rem 0; white-space: pre-wrap }
img { max-width: 100%%; max-height: 24rem }
th, td { padding: .2rem 1rem .2rem 0; text-align: start }
</style>
<h1 dir="auto">%[1]s</h1>
`

func (p *pages) write(name, title string, body func(io.Writer) error) error {
	return create(p.dir, name, func(w *bufio.Writer) error {
		printf(w, pageHead, title)
		return body(w)
	})
}

// page writes one page of conversation t, whose position in the index is number. Both numbers
// count from 0.
func (p *pages) page(t *conversation, number, page int) error {
	name := pageName(number, page)
	links := func(w io.Writer) {
		printf(w, `<nav><a href="index.html">All conversations</a>`)
		if page > 0 {
			printf(w, ` · <a href="%s">Earlier</a>`, pageName(number, page-1))
		}
		if (page+1)*perPage < len(t.records) {
			printf(w, ` · <a href="%s">Later</a>`, pageName(number, page+1))
		}
		printf(w, "</nav>\n")
	}
	return p.write(name, t.title, func(w io.Writer) error {
		links(w)
		before := ""
		for _, s := range t.records[page*perPage : min((page+1)*perPage, len(t.records))] {
			line := make([]byte, s.length)
			if _, err := p.spool.ReadAt(line, s.offset); err != nil {
				return err
			}
			r, err := compliance.Parse(line)
			if err != nil {
				return err
			}
			if who := names(p.cast.Witnesses(r)); who != before && !inquiry.Private(r) && !r.ChangesRoom() {
				printf(w, "<p>From here on could see: <bdi>%s</bdi></p>\n", who)
				before = who
			}
			if err := p.writeRecord(w, r, name, s.offset); err != nil {
				return err
			}
		}
		links(w)
		return nil
	})
}

// writeRecord writes one record as HTML. Its anchor is its spool offset, because record numbers
// can repeat in a damaged archive.
func (p *pages) writeRecord(w io.Writer, r *compliance.Record, page string, anchor int64) error {
	printf(w, "<article id=\"r%d\"><header><b><bdi>%s</bdi></b> %s UTC", anchor, r.Sender, moment(inquiry.Time(r).UnixMicro()))
	if r.MsgType != compliance.TypeText {
		printf(w, " · %s", Kind(r))
	}
	printf(w, "</header>\n")
	if f := p.messages[r.About()]; f != nil && f.link != "" {
		printf(w, "<blockquote><a href=\"%s\"><bdi>%s</bdi></a></blockquote>\n", f.link, f.quote)
	}
	printf(w, "<p class=\"said\" dir=\"auto\">%s</p>\n", Body(r))
	if err := p.writeAttachment(w, r, anchor); err != nil {
		return err
	}
	f := p.messages[r.MessageID]
	if f.quoted {
		f.link, f.quote = fmt.Sprintf("%s#r%d", page, anchor), fmt.Sprintf("%s: %.80s", r.Sender, Body(r))
	}
	printf(w, "<footer>record %d", r.X().N)
	if f.edited {
		printf(w, " · <b>edited later</b>")
	}
	if f.recalled {
		printf(w, " · <b>recalled later</b>")
	}
	if r.BOR != "" {
		printf(w, " · burns when read")
	}
	if inquiry.Private(r) {
		printf(w, " · seen by nobody else")
	}
	if len(f.readers) > 0 {
		printf(w, " · read by <bdi>%s</bdi>", strings.Join(f.readers, ", "))
	}
	printf(w, "</footer></article>\n")
	return nil
}

var (
	pictures = []string{".png", ".jpg", ".jpeg", ".gif", ".webp"}
	// harmless are the file extensions for which a browser runs no scripts. Other files get
	// ".bin" appended.
	harmless = slices.Concat(pictures, strings.Fields(".txt .csv .pdf .zip .kmz .mp3 .mp4 .m4a .ogg .opus .wav .webm .docx .xlsx .pptx .odt .ods"))
)

// writeAttachment copies a record's attachment into the export, and writes a link to it.
func (p *pages) writeAttachment(w io.Writer, r *compliance.Record, anchor int64) error {
	if r.File == nil {
		return nil
	}
	f, err := p.from.OpenCopy(r)
	if errors.Is(err, fs.ErrNotExist) {
		printf(w, "<p>The archive does not have this file.</p>\n")
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	name := content.SafeName(r.File.Filename)
	ending := strings.ToLower(path.Ext(name))
	if !slices.Contains(harmless, ending) {
		name += ".bin"
	}
	name = fmt.Sprintf("%d-%s", anchor, strings.ToValidUTF8(name[max(0, len(name)-200):], ""))
	link := "files/" + url.PathEscape(name)
	if slices.Contains(pictures, ending) {
		printf(w, "<img src=\"%s\" alt=\"%s\" loading=\"lazy\">\n", link, r.File.Filename)
	}
	printf(w, "<p><a href=\"%s\" download>Open the file</a></p>\n", link)
	return create(p.dir, "files/"+name, func(w *bufio.Writer) error {
		_, err := io.Copy(w, f)
		return err
	})
}
