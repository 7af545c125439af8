package export

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"outrider/field-tests/tier"
	"outrider/offline/compliance"
	"outrider/offline/compliance/inquiry"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// texts are what a format might take for its own.
var texts = []string{
	"plain", "=1+1", " =SUM(A1:A9)", "+49 171", "-3", "@mora", "\t=1", "0451", "1/2", "12:30", "TRUE", "May 5", "#N/A", "'quoted", `a "b", c`,
	"two\nlines\n.\nFrom here\n\n--=_\n", "Grüße 中文 مرحبا 🚚", "<script>document.title='run'</script><img src=x>&amp;</p></article>", "=?utf-8?q?word?=", "ends with space ",
	strings.Repeat("long", 2000),
}

const (
	title    = "<b>=?utf-8?q?x?=\r\nBcc: spy@example.org Überraschung Überraschung Überraschung"
	author   = `O'Neil, "Jö" <j>`
	fileName = `plan "ä"; =?x?=.html`
)

var fileBytes = bytes.Repeat([]byte("<script>\x00\xff\r\n"), 100)

// sample has a room, the texts, a file, an edit and a recall of the first text, and a read.
func sample(t *testing.T, more int) (compliance.Options, *inquiry.Cast) {
	o := compliance.Options{Dir: t.TempDir()}
	j, err := compliance.Open(o)
	must(t, err)
	defer j.Close()
	var all []*compliance.Record
	add := func(r compliance.Record) *compliance.Record {
		r.MessageID, r.Sender, r.VGroupID, r.Outrider = fmt.Sprintf("m%d", len(all)), author, "G1", new(compliance.Extensions)
		r.SetTime(time.Date(2026, 1, 2, 10, 0, len(all), 0, time.UTC))
		all = append(all, &r)
		return &r
	}
	add(compliance.Record{MsgType: compliance.TypeCreateRoom, Control: &compliance.Control{Title: new(title), Members: []string{author, "haas", "mora"}}})
	for _, text := range texts {
		add(compliance.Record{MsgType: compliance.TypeText, Message: text})
	}
	copied, err := j.Attach(time.Now(), fileName, bytes.NewReader(fileBytes))
	must(t, err)
	add(compliance.Record{MsgType: compliance.TypeFile, File: &compliance.File{Filename: fileName, LocalFilename: copied.Path}}).Outrider.SHA256 = hex.EncodeToString(copied.SHA256[:])
	for range more {
		add(compliance.Record{MsgType: compliance.TypeLocation, Location: &compliance.Location{Latitude: -46.5, Longitude: 7}})
	}
	add(compliance.Record{MsgType: compliance.TypeEdit, Edit: &compliance.Edit{Type: "text", OriginalMessageID: "m1", Text: new("better")}})
	add(compliance.Record{MsgType: compliance.TypeRecall, Control: &compliance.Control{IsRecall: new(true), MsgID: "m1"}})
	all[1], all[2] = all[2], all[1] // bundles overtake each other
	must(t, j.Append(all...))
	reads, err := compliance.OpenBook(o, compliance.Reads)
	must(t, err)
	defer reads.Close()
	read := compliance.NewEvent(time.Now(), "", compliance.Event{Kind: compliance.EventRead, Subject: "m1"})
	read.Sender = "haas"
	must(t, reads.Append(read))
	cast, err := inquiry.QuickCast(o)
	must(t, err)
	return o, cast
}

// inArchive are the texts in the order of the journal.
var inArchive = slices.Concat([]string{texts[1], texts[0]}, texts[2:])

func exported(t *testing.T, o compliance.Options, open func(*os.Root) (Writer, error)) string {
	dir, err := os.OpenRoot(t.TempDir())
	must(t, err)
	defer dir.Close()
	w, err := open(dir)
	must(t, err)
	must(t, o.Each(w.Add))
	must(t, w.Close())
	return dir.Name()
}

func tableOf(t *testing.T) string {
	o, cast := sample(t, 1)
	return filepath.Join(exported(t, o, func(dir *os.Root) (Writer, error) {
		f, err := dir.Create("table.csv")
		must(t, err)
		t.Cleanup(func() { f.Close() })
		return Table(f, cast)
	}), "table.csv")
}

// python lets a script read a path, and takes what it prints.
func python(t *testing.T, script, path string, into any) {
	t.Helper()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Fatal("this test needs Python: apt-get install python3")
	}
	cmd := exec.CommandContext(t.Context(), "python3", "-I", "-c", script, path)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	must(t, err)
	must(t, json.Unmarshal(out, into))
}

func TestPythonReadsTheTable(t *testing.T) {
	tier.Needs(t, "python3")
	var rows []map[string]string
	python(t, `import csv, json, sys
print(json.dumps(list(csv.DictReader(open(sys.argv[1], newline="", encoding="utf-8"), strict=True))))`, tableOf(t), &rows)
	if len(rows) != len(texts)+5 {
		t.Fatalf("%d rows", len(rows))
	}
	for i, want := range inArchive {
		row := rows[i+1]
		if got := row["text"]; strings.TrimPrefix(got, "'") != want || strings.ContainsAny(got[:1], "=+-@\t 0123456789#") {
			t.Errorf("%q, want %q", got, want)
		}
		if row["sender"] != author || row["room"] != "'"+title || row["could see"] != author+", haas, mora" {
			t.Errorf("%q", row)
		}
	}
	if row := rows[len(texts)+2]; row["latitude"] != "-46.5" {
		t.Errorf("a number stays one: %q", row)
	}
}

func TestPythonReadsTheMails(t *testing.T) {
	tier.Needs(t, "python3")
	o, cast := sample(t, 0)
	dir := exported(t, o, func(dir *os.Root) (Writer, error) { return Mails(dir, o, cast), nil })
	var mails []struct {
		From, Subject, Body, Date, ID, Reply, Name, File string
		To, Defects, Fields                              []string
		Widest                                           int
	}
	python(t, `import email, email.policy, json, pathlib, sys
out = []
for p in sorted(pathlib.Path(sys.argv[1]).iterdir()):
    m = email.message_from_bytes(p.read_bytes(), policy=email.policy.strict)
    files = list(m.iter_attachments())
    out.append({"From": m["From"].addresses[0].display_name, "To": [a.display_name for a in m["To"].addresses], "Subject": m["Subject"],
        "Date": m["Date"].datetime.isoformat(), "ID": m["Message-ID"], "Reply": m["In-Reply-To"], "Body": m.get_body().get_content(), "Fields": m.keys(),
        "Name": files[0].get_filename() if files else "", "File": files[0].get_content().hex() if files else "",
        "Defects": [str(d) for part in m.walk() for h in [part, *part.values()] for d in h.defects], "Widest": max(map(len, p.read_bytes().split(b"\r\n")))})
print(json.dumps(out))`, dir, &mails)
	if len(mails) != len(texts)+4 {
		t.Fatalf("%d mails", len(mails))
	}
	for _, m := range mails {
		if m.From != author || !slices.Equal(m.To, []string{"haas", "mora"}) || len(m.Defects) > 0 || m.Widest > 998 || slices.Contains(m.Fields, "Bcc") ||
			!strings.HasPrefix(m.Subject, strings.Replace(title, "\r\n", "  ", 1)+": ") {
			t.Errorf("%+.300v", m)
		}
	}
	for i, want := range inArchive {
		if got := mails[i+1].Body; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	file, edit := mails[len(texts)+1], mails[len(texts)+2]
	if !strings.HasPrefix(file.Name, "plan ") || !strings.Contains(file.Name, "ä") || file.File != hex.EncodeToString(fileBytes) || file.Body != fileName {
		t.Errorf("the file: %+.200v", file)
	}
	if first := mails[2]; edit.Reply != first.ID || first.Date != "2026-01-02T10:00:01+00:00" {
		t.Errorf("%+v is no answer to %+v", edit, first)
	}
}

func pagesOf(t *testing.T, more int) string {
	o, cast := sample(t, more)
	return exported(t, o, func(dir *os.Root) (Writer, error) { return Pages(dir, o, cast, []string{"<i>asked"}) })
}

func textIn(n *html.Node) (s string) {
	for d := range n.Descendants() {
		if d.Type == html.TextNode {
			s += d.Data
		}
	}
	return s
}

// A parser that follows the standard of browsers goes from index.html along every link.
func TestPagesShowConversationsAsTheyWere(t *testing.T) {
	dir := pagesOf(t, perPage)
	own := strings.Fields("html head meta title style body h1 p table tbody tr th td a bdi nav article header footer b blockquote")
	found := map[string][]string{}
	for todo, i := []string{"index.html"}, 0; i < len(todo); i++ {
		b, err := os.ReadFile(filepath.Join(dir, todo[i]))
		must(t, err)
		if strings.HasPrefix(todo[i], "files/") {
			if found["files"] = append(found["files"], todo[i]); !bytes.Equal(b, fileBytes) || !strings.HasSuffix(todo[i], ".html.bin") {
				t.Errorf("%s: %d bytes", todo[i], len(b))
			}
			continue
		}
		doc, err := html.Parse(bytes.NewReader(b))
		must(t, err)
		for n := range doc.Descendants() {
			if n.Type != html.ElementNode {
				continue
			}
			if !slices.Contains(own, n.Data) {
				t.Errorf("%s has an element %s", todo[i], n.Data)
			}
			kind := n.Data
			for _, a := range n.Attr {
				if a.Key == "class" {
					kind = a.Val
				}
				if u, err := url.Parse(a.Val); a.Key == "href" && err == nil && !slices.Contains(todo, u.Path) {
					todo = append(todo, u.Path)
				}
			}
			found[kind] = append(found[kind], textIn(n))
		}
	}
	if said := found["said"]; len(said) != len(texts)+perPage+4 || !slices.Equal(said[1:len(texts)+1], texts) {
		t.Fatalf("%d records: %.40q", len(said), said[:min(len(said), 30)])
	}
	for kind, want := range map[string]string{
		"footer": "record 3 · edited later · recalled later · read by haas", "blockquote": author + ": plain", "p": "From here on could see: " + author + ", haas, mora",
		"h1": strings.Replace(title, "\r", "", 1),
	} {
		if !slices.Contains(found[kind], want) {
			t.Errorf("no %s says %q", kind, want)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 4 || len(found["files"]) != 1 {
		t.Errorf("%v %v, files %v", left, err, found["files"])
	}
}
