package invite

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"io"
	"os"
	"strings"
	"time"

	"outrider/offline/deeplink"
)

// A Sheet is one person's printed invitation.
type Sheet struct {
	Network, Name  string
	Link, Password string
	Expires        time.Time
	PageLink       string // the same link as an https address, which a phone's camera opens; may be empty
}

// fileHeader begins a file of sheets. The HTML needs no closing tags, so each sheet is complete
// once it is written, and a later run can append to the file.
const fileHeader = `<!doctype html>
<html lang="en"><meta charset="utf-8"><title>Outrider invitations</title>
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<style>
@page { margin: 12mm }
body { font: 12pt/1.4 sans-serif; color: #000; background: #fff; max-width: 186mm; margin: auto }
article + article { break-before: page }
section { padding: 6mm 0; overflow: hidden }
section + section { border-top: 1px dashed }
h1 { font-size: 20pt; margin: 0; overflow-wrap: anywhere }
svg { float: right; width: 100mm; height: 100mm; margin-left: 4mm }
.link { clear: both; font: 8pt/1.3 monospace; word-break: break-all }
.words { font: bold 18pt/1.5 monospace }
</style>
`

var page = template.Must(template.New("").Parse(`<article><section>{{.Code}}
<h1>{{.Name}}</h1>
<p>Your link to the network {{.Network}}. It is valid until {{.Expires.UTC.Format "2006-01-02 15:04 UTC"}}, and for you alone.
<p>Connect your phone to your node and open the node's address. Tap <b>I have an invitation</b> and scan this code.
<p>You need the password from the other half of this sheet.
<p>In a shell, use a photo of the code:<br><code>outrider join --file photo.jpg</code>
<p class="link">{{.Link}}</p>
</section><section>
<p>Cut here. Deliver the two halves separately: anyone with both can join.
<h1>{{.Name}}</h1>
<p>The password of your link:
<p class="words">{{.Password}}</p>
<p>Destroy both halves when you have joined.
</section></article>
`))

// Sheets is an open HTML file of invitations, to be printed from a browser.
type Sheets struct{ f *os.File }

// ErrOtherFile means that the file exists and is not a file of invitations.
var ErrOtherFile = errors.New("the file exists and contains no invitations")

// OpenSheets opens a file of invitations for appending. It creates the file if necessary,
// readable by its owner only.
func OpenSheets(path string) (*Sheets, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	known, _, _ := strings.Cut(fileHeader, "</title>")
	head, err := io.ReadAll(io.LimitReader(f, int64(len(known))))
	switch {
	case err != nil:
	case len(head) == 0:
		_, err = f.WriteString(fileHeader)
	case string(head) != known:
		err = ErrOtherFile
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Sheets{f}, nil
}

// Add appends a sheet and syncs it to disk.
func (s *Sheets) Add(sheet Sheet) error { return s.AddAll([]Sheet{sheet}) }

// pendingSuffix is appended to the HTML file's name to name the pending file, which holds the
// links until their sheets are rendered. Rendering takes a while, and the links exist nowhere
// else.
const pendingSuffix = ".pending"

// AddAll is like Add for several sheets. If AddAll is interrupted, Resume writes the sheets.
func (s *Sheets) AddAll(sheets []Sheet) error {
	raw, err := json.Marshal(sheets)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(s.f.Name()+pendingSuffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_SYNC, 0o600)
	if err == nil { // if the pending file fails, still write the sheets
		_, _ = f.Write(raw)
		_ = f.Close()
	}
	for _, sheet := range sheets {
		if err := s.write(sheet); err != nil {
			return err
		}
	}
	if err := s.f.Sync(); err != nil {
		return err
	}
	if err := os.Remove(s.f.Name() + pendingSuffix); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// Resume writes the sheets that an interrupted AddAll left pending, and reports whether there
// were any. Some sheets may then be in the file twice.
func Resume(path string) (bool, error) {
	raw, err := os.ReadFile(path + pendingSuffix)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	var sheets []Sheet
	if err != nil || json.Unmarshal(raw, &sheets) != nil {
		return false, fmt.Errorf("%s cannot be read; delete it, and invite again whoever has no sheet", path+pendingSuffix)
	}
	s, err := OpenSheets(path)
	if err != nil {
		return false, err
	}
	return true, errors.Join(s.AddAll(sheets), s.Close())
}

// write renders one sheet with its QR code and appends it to the file.
func (s *Sheets) write(sheet Sheet) error {
	code, err := deeplink.QR(sheet.PageLink)
	if sheet.PageLink == "" || err != nil { // with a long host name, PageLink may not fit in a QR code
		code, err = deeplink.QR(sheet.Link)
	}
	if err != nil {
		return err
	}
	var picture, text bytes.Buffer
	if err := SVG(&picture, code); err != nil {
		return err
	}
	err = page.Execute(&text, struct {
		Sheet
		Code template.HTML // safe: built from numbers only
	}{sheet, template.HTML(picture.String())})
	if err == nil {
		_, err = s.f.Write(text.Bytes())
	}
	return err
}

// Close closes the file.
func (s *Sheets) Close() error { return s.f.Close() }

// quietZone is the blank margin that a scanner needs, in modules (ISO/IEC 18004, 6.3.8).
const quietZone = 4

// SVG writes a QR code as one path of unit squares, which scales to any size.
func SVG(w io.Writer, code deeplink.Code) error {
	b := bufio.NewWriter(w)
	side := code.Size + 2*quietZone
	fmt.Fprintf(b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" shape-rendering="crispEdges"><path fill="#fff" d="M0 0h%dv%dH0z"/><path d="`, side, side, side, side)
	for y := range code.Size {
		for x := range code.Size {
			if code.Black(x, y) {
				fmt.Fprintf(b, "M%d %dh1v1h-1z", x+quietZone, y+quietZone)
			}
		}
	}
	fmt.Fprint(b, "\"/></svg>\n")
	return b.Flush()
}
