//go:build field

package export

import (
	"encoding/xml"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Gnumeric (Debian: gnumeric) opens the table, and saves what it has made of each cell.
func TestSpreadsheetTakesTextsForText(t *testing.T) {
	saved := filepath.Join(t.TempDir(), "table.xml")
	cmd := exec.CommandContext(t.Context(), "ssconvert", "-T", "Gnumeric_XmlIO:sax:0", tableOf(t), saved)
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("ssconvert, of the package gnumeric: %v: %s", err, out)
	}
	var book struct {
		Cells []struct {
			Row  int    `xml:"Row,attr"`
			Col  int    `xml:"Col,attr"`
			Type string `xml:"ValueType,attr"` // none: a formula
			Text string `xml:",chardata"`
		} `xml:"Sheets>Sheet>Cells>Cell"`
	}
	b, err := os.ReadFile(saved)
	must(t, err)
	must(t, xml.Unmarshal(b, &book))
	const textColumn, aString = 5, "60"
	seen := 0
	for _, c := range book.Cells {
		if c.Type == "" {
			t.Errorf("a formula: %+v", c)
		}
		if i := c.Row - 2; c.Col == textColumn && 0 <= i && i < len(texts) {
			if seen++; c.Type != aString || c.Text != inArchive[i] {
				t.Errorf("%q has become %+v", inArchive[i], c)
			}
		}
	}
	if seen != len(texts) {
		t.Errorf("%d of %d texts in %v", seen, len(texts), book.Cells[:min(6, len(book.Cells))])
	}
}
