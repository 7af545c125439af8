package table

import (
	"fmt"
	"testing"
	"unicode/utf8"
)

func TestNumbersReadAsShown(t *testing.T) {
	for _, c := range []struct {
		value      float64
		code, want string
	}{
		{2.3000000000000003, "General", "2.3"}, {1e6, "@", "1000000"}, {7, "000", "007"}, {1234, "00", "1234"}, {1.1, "0.00", "1.10"},
		{1.005, "0.00", "1.01"}, {2.5, "0", "3"}, {1.5, "0.0#", "1.5"}, {0.5, "#.0", ".5"}, {0.07, "0%", "7%"}, {1234, "#,##0_);(#,##0)", "1234"},
		{12, `[Red]"VIPER "0\-0`, "VIPER 1-2"}, {3, `\Б00`, "Б03"}, {1.5, "# ?/?", "1.5"}, {-2, "00", "-02"}, {-2, "0;(0.0)", "(2.0)"},
	} {
		if got := showNumber(c.value, c.code); got != c.want {
			t.Errorf("%v in the format %s = %q, want %q", c.value, c.code, got, c.want)
		}
	}
}

func TestOnlyReadShownAppliesFormats(t *testing.T) {
	raw := workbookOf(`<row><c><v>1.1000000000000001</v></c><c s="2"><v>7.25</v></c><c t="str"><v>1.10</v></c></row>`, "")
	for want, read := range map[string]func([]byte, func([]string) int) (*Table, error){
		`["1.1" "7.25" "1.10"]`: Read, `["1.1" "7 days" "1.10"]`: ReadShown,
	} {
		table, err := read(raw, noHeadings)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%q", table.Rows[0].Cells); got != want {
			t.Errorf("cells = %s, want %s", got, want)
		}
	}
}

func FuzzNumberFormat(f *testing.F) {
	f.Add(uint32(1250), `[Red]"A"#,#0\-0.0#%_)`)
	f.Fuzz(func(t *testing.T, hundredths uint32, code string) {
		if got := showNumber(float64(hundredths)/100, code); len(got) > len(code)+20 || utf8.ValidString(code) && !utf8.ValidString(got) {
			t.Errorf("got %q, want short and valid text", got)
		}
	})
}
