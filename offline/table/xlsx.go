package table

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
	"time"

	"outrider/mesh/lazyregexp"
)

// Limits of a workbook (ECMA-376, SpreadsheetML).
const (
	maxUnpacked = 16 << 20 // bytes of all parts that are read, and of the shared strings in cells
	maxColumns  = 1024
	maxStyles   = 1 << 16 // more than Excel allows
)

var errWorkbook = errors.New("it is no xlsx workbook, or is damaged or has a password; save it as CSV or xlsx, without a password")

var errUnpacked = fmt.Errorf("it unpacks to more than %d MiB; copy the list into a new workbook", maxUnpacked>>20)

type workbook struct {
	files     *zip.Reader
	left      int64
	strings   []string
	styles    []style
	epoch     float64
	formatted bool // see ReadShown
}

// A style says how a cell shows a number.
type style struct {
	date bool   // as a date or time
	code string // the format code, if it is to be applied
}

// richText leaves out phonetic guides, which are elements of their own.
type richText struct {
	Text string   `xml:"t"`
	Runs []string `xml:"r>t"`
}

func (r richText) String() string {
	return strings.ReplaceAll(r.Text+strings.Join(r.Runs, ""), "_x000D_", " ")
}

type cell struct {
	Ref     string   `xml:"r,attr"`
	Type    string   `xml:"t,attr"`
	Style   uint     `xml:"s,attr"`
	Value   string   `xml:"v"`
	Formula *string  `xml:"f"`
	Inline  richText `xml:"is"`
}

// A handler may decode the element that begins; otherwise its children follow.
type handler func(d *xml.Decoder, e *xml.StartElement) error

// walk streams a part, so that memory does not grow with empty elements. A missing part is empty.
func (w *workbook) walk(name string, on map[string]handler) error {
	f, err := w.files.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return errWorkbook
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() < 0 {
		return errWorkbook
	}
	w.left -= info.Size()
	if w.left < 0 { // package zip holds a part to its stated size
		return errUnpacked
	}
	source, seen := newTokens(f), 0
	for d := xml.NewTokenDecoder(source); ; {
		source.in.N = maxElement
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return errWorkbook
		}
		if e, ok := token.(xml.StartElement); ok && on[e.Name.Local] != nil {
			seen++
			if seen > maxCells+maxRows {
				return errUnpacked
			}
			if err := on[e.Name.Local](d, &e); err != nil {
				return err
			}
		}
	}
}

// element decodes an element for do.
func element[T any](do func(T) error) handler {
	return func(d *xml.Decoder, e *xml.StartElement) error {
		var v T
		if d.DecodeElement(&v, e) != nil {
			return errWorkbook
		}
		return do(v)
	}
}

// attributes gives do an element's attributes by their local names.
func attributes(do func(map[string]string)) handler {
	return func(_ *xml.Decoder, e *xml.StartElement) error {
		all := map[string]string{}
		for _, a := range e.Attr {
			all[a.Name.Local] = a.Value
		}
		do(all)
		return nil
	}
}

func isSet(flag string) bool { return flag == "1" || flag == "true" }

// readWorkbook reads the first visible sheet that is not empty.
func readWorkbook(raw []byte, formatted bool) (*Table, error) {
	files, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		return nil, errWorkbook
	}
	w := workbook{files: files, left: maxUnpacked, formatted: formatted}
	type sheet struct{ name, id string }
	var sheets []sheet
	parts := map[string]string{}
	err = cmp.Or(w.walk("xl/workbook.xml", map[string]handler{
		"workbookPr": attributes(func(a map[string]string) {
			if isSet(a["date1904"]) {
				w.epoch = 1462
			}
		}),
		"sheet": attributes(func(a map[string]string) {
			if a["id"] != "" && cmp.Or(a["state"], "visible") == "visible" {
				sheets = append(sheets, sheet{a["name"], a["id"]})
			}
		}),
	}), w.walk("xl/_rels/workbook.xml.rels", map[string]handler{"Relationship": attributes(func(a map[string]string) {
		parts[a["Id"]] = path.Join("xl", strings.TrimPrefix(a["Target"], "/xl/"))
	})}), w.walk("xl/sharedStrings.xml", map[string]handler{"si": element(func(r richText) error {
		w.strings = append(w.strings, r.String())
		if len(w.strings) > maxCells {
			return errUnpacked
		}
		return nil
	})}), w.readStyles())
	if err != nil || len(sheets) == 0 {
		return nil, cmp.Or(err, errWorkbook)
	}
	for i, s := range sheets {
		t, err := w.readSheet(parts[s.id])
		if err != nil {
			return nil, err
		}
		if i < len(sheets)-1 {
			t.Notes = append(t.Notes, fmt.Sprintf("only the sheet %.40q was read, of %d; move another to the front to read it", s.name, len(sheets)))
		}
		if len(t.Rows) > 0 {
			return t, nil
		}
	}
	return new(Table), nil
}

var formatLiterals = lazyregexp.New(`"[^"]*"|\[[^\]]*\]|\\.|(?i:general|standard)`)

// readStyles reads the number format of each style.
func (w *workbook) readStyles() error {
	custom, ofCells := map[string]style{}, false
	return w.walk("xl/styles.xml", map[string]handler{
		"numFmt": attributes(func(a map[string]string) {
			custom[a["numFmtId"]] = style{strings.ContainsAny(formatLiterals().ReplaceAllString(a["formatCode"], ""), "ymdhYMDH"), a["formatCode"]}
		}),
		"cellXfs": attributes(func(map[string]string) { ofCells = true }),
		"xf": attributes(func(a map[string]string) {
			if n, _ := strconv.Atoi(a["numFmtId"]); ofCells && len(w.styles) < maxStyles {
				s := custom[a["numFmtId"]]
				s.date = s.date || n >= 14 && n <= 22 || n >= 45 && n <= 47
				s.code = cmp.Or(s.code, builtInFormats[n])
				if !w.formatted || s.date {
					s.code = ""
				}
				w.styles = append(w.styles, s)
			}
		}),
	})
}

func (w *workbook) readSheet(part string) (*Table, error) {
	t := new(Table)
	var cells []string
	var merged []string
	line := 0
	column := -1
	hidden := 0
	nextRow := attributes(func(a map[string]string) {
		n, _ := strconv.Atoi(a["r"]) // optional
		line = max(min(n, 1<<30), line+1)
		column = -1
		cells = cells[:0]
		if isSet(a["hidden"]) {
			hidden++
		}
	})
	err := w.walk(part, map[string]handler{
		"row": func(d *xml.Decoder, e *xml.StartElement) error { return cmp.Or(t.add(line, cells), nextRow(d, e)) },
		"c": element(func(c cell) error {
			at, _ := position(c.Ref)
			column = max(at, column+1)
			text, err := w.text(c)
			switch {
			case err != nil || text == "":
				return err
			case line == 0:
				return errWorkbook
			case column >= maxColumns:
				return fmt.Errorf("line %d has more than %d columns", line, maxColumns)
			}
			cells = append(append(cells, make([]string, column-len(cells))...), text)
			return nil
		}),
		"mergeCell": attributes(func(a map[string]string) { merged = append(merged, a["ref"]) }),
	})
	if err = cmp.Or(err, t.add(line, cells)); err != nil {
		return nil, err
	}
	if hidden > 0 {
		t.Notes = append(t.Notes, fmt.Sprintf("hidden or filtered rows were read too: %d; delete them to leave them out", hidden))
	}
	return t, t.fillDown(merged)
}

// fillDown repeats a cell in all the rows that it is merged over, such as a group beside its members.
func (t *Table) fillDown(ranges []string) error {
	index := map[int]int{}
	for i, r := range t.Rows {
		index[r.Line] = i
	}
	for _, ref := range ranges {
		from, to, _ := strings.Cut(ref, ":")
		column, top := position(from)
		_, bottom := position(to)
		first, ok := index[top]
		if !ok || t.Rows[first].Cell(column) == "" {
			continue
		}
		for i := first + 1; i < len(t.Rows) && t.Rows[i].Line <= bottom; i++ {
			r := &t.Rows[i]
			more := max(0, column+1-len(r.Cells))
			t.cells += 1 + more
			if t.cells > maxCells {
				return errUnpacked
			}
			r.Cells = append(r.Cells, make([]string, more)...)
			r.Cells[column] = t.Rows[first].Cells[column]
		}
	}
	return nil
}

// position reads a reference such as B7. Without letters the column is -1.
func position(ref string) (column, line int) {
	for ; ref != "" && ref[0] >= 'A' && ref[0] <= 'Z' && column <= maxColumns; ref = ref[1:] {
		column = column*26 + int(ref[0]-'A') + 1
	}
	line, _ = strconv.Atoi(ref)
	return column - 1, line
}

func (w *workbook) text(c cell) (string, error) {
	switch {
	case c.Type == "inlineStr":
		return c.Inline.String(), nil
	case c.Value == "" && c.Formula != nil && c.Type != "str":
		return "#FORMULA", nil // never calculated, and must not pass for an empty cell
	case c.Value == "":
		return "", nil
	case c.Type == "b":
		return strconv.FormatBool(isSet(c.Value)), nil
	case c.Type == "s":
		i, err := strconv.Atoi(c.Value)
		if err != nil || i < 0 || i >= len(w.strings) {
			return "", errWorkbook
		}
		w.left -= int64(len(w.strings[i]))
		if w.left < 0 {
			return "", errUnpacked
		}
		return w.strings[i], nil
	}
	v, err := strconv.ParseFloat(c.Value, 64)
	if err != nil || cmp.Or(c.Type, "n") != "n" || !(math.Abs(v) < 1e15) {
		return c.Value, nil
	}
	var s style
	if c.Style < uint(len(w.styles)) {
		s = w.styles[c.Style]
	}
	if s.date && v >= 0 && v < lastSerial {
		return w.date(v), nil
	}
	text := showNumber(v, s.code)
	w.left -= int64(max(0, len(text)-len(c.Value)))
	if w.left < 0 {
		return "", errUnpacked
	}
	return text, nil
}

func (w *workbook) date(days float64) string {
	if days < 366 { // a time of day or a duration
		s := int(days*86400 + 0.5)
		return fmt.Sprintf("%02d:%02d:%02d", s/3600, s/60%60, s%60)
	}
	return serial(days + w.epoch).Format(time.DateTime)
}
