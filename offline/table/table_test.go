package table

import (
	"archive/zip"
	"bytes"
	"fmt"
	"strings"
	"testing"
)

const sheet = `<worksheet><sheetData>
<row r="2"><c r="B2" t="s"><v>0</v></c><c r="D2" t="inlineStr"><is><t>Sanitäter</t></is></c><c r="XFD2" s="1"/></row>
<row hidden="1"><c t="b"><v>1</v></c><c s="1"><v>46146.3333333333</v></c><c s="2"><v>7</v></c></row>
<row r="9"><c><f>A1</f></c><c t="str"><f>A1</f><v>bo</v></c><c s="1"><v>0.5</v></c></row>
</sheetData><mergeCells><mergeCell ref="D2:D3"/></mergeCells></worksheet>`

func workbookOf(sheet, properties string) []byte {
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for name, text := range map[string]string{
		"workbook.xml":            `<workbook><workbookPr ` + properties + `/><sheet name="Old" state="hidden" r:id="a"/><sheet name="People" r:id="b"/><sheet name="More" r:id="a"/></workbook>`,
		"_rels/workbook.xml.rels": `<r><Relationship Id="a" Target="one.xml"/><Relationship Id="b" Target="/xl/two.xml"/></r>`,
		"sharedStrings.xml":       `<sst><si><r><t>Haas, </t></r><r><t>Anna</t></r><rPh><t>x</t></rPh></si></sst>`,
		"styles.xml":              `<s><numFmt numFmtId="164" formatCode="[Red]0 &quot;days&quot;"/><xf numFmtId="14"/><cellXfs><xf/><xf numFmtId="22"/><xf numFmtId="164"/></cellXfs></s>`,
		"one.xml":                 `<row><c><v>1</v></c></row>`,
		"two.xml":                 sheet,
	} {
		w, _ := z.CreateHeader(&zip.FileHeader{Name: "xl/" + name, Method: map[bool]uint16{true: zip.Deflate}[len(text) > MaxBytes]})
		fmt.Fprint(w, text)
	}
	z.Close()
	return out.Bytes()
}

func noHeadings([]string) int { return 0 }

func TestRead(t *testing.T) {
	for want, raw := range map[string][]byte{
		`[{2 [ Haas, Anna  Sanitäter]} {3 [true 2026-05-04 08:00:00 7 Sanitäter]} {9 [#FORMULA bo 12:00:00]}] [hidden`: workbookOf(sheet, ""),

		`only the sheet "People"`: workbookOf(sheet, ""),
		"2030-05-05 08:00:00":     workbookOf(sheet, `date1904="1"`),
		"damaged":                 workbookOf(sheet[:200], ""),
		"unpacks to more":         workbookOf(strings.Repeat(" ", maxUnpacked), ""),
		"has a password":          []byte("\xd0\xcf\x11\xe0"),
		"[Größe O'Neil]}] [the file was read as Windows-1252": []byte("Gr\xf6\xdfe;O\x92Neil"),
		"line 1 has the byte 0xce":                            []byte("\xce\xea\xf1\xe0\xed\xe0"), // Windows-1251
		"line 2 has the byte 0xf6":                            []byte("Jörg\nJ\xf6rg"),
	} {
		if got := fmt.Sprint(Read(raw, noHeadings)); !strings.Contains(got, want) {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, seed := range []string{sheet, "a;\"b\"\n\xe4", "13/5/26 8:00 pm", string(workbookOf(sheet, ""))} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if convert, _, err := Dates("", []string{text}); err == nil {
			convert(text)
		}
		for _, raw := range [][]byte{[]byte(text), workbookOf(text, "")} {
			if got, err := Read(raw, noHeadings); err == nil {
				for _, r := range got.Rows {
					if r.Line < 1 || r.Cell(len(r.Cells)-1) == "" {
						t.Fatalf("%+v", r)
					}
				}
			}
		}
	})
}
