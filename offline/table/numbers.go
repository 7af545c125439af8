package table

import (
	"math"
	"strconv"
	"strings"
)

// builtInFormats are the number formats that a workbook names by id alone (ECMA-376, 18.8.30).
var builtInFormats = map[int]string{1: "0", 2: "0.00", 3: "#,##0", 4: "#,##0.00", 9: "0%", 10: "0.00%"}

const maxFormat = 255 // bytes of a number format

// round15 rounds to the 15 digits that spreadsheets show. They store 17, as in 1.1000000000000001.
func round15(v float64) float64 {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'e', 14, 64), 64)
	return rounded
}

// A numberFormat is the first section of a format code.
type numberFormat struct {
	whole, fraction []placeholder // before and after the decimal point
	suffix          string
	percent         bool
}

// A placeholder is a digit's place, with the literal text before it.
type placeholder struct {
	before   string
	required bool // shows a leading or trailing zero
}

// parseFormat reads codes such as 000, 0.00 and "VIPER "0-0. It leaves out thousands separators,
// which depend on the reader's locale. ok is false for a code without digits, and for fractions,
// exponents and conditions.
func parseFormat(code string) (f numberFormat, ok bool) {
	if len(code) > maxFormat {
		return f, false
	}
	digits := &f.whole
	for code != "" && code[0] != ';' {
		head, rest := code[:1], code[1:]
		switch head {
		case "0", "#", "?":
			*digits = append(*digits, placeholder{f.suffix, head == "0"})
			f.suffix = ""
		case `"`:
			head, rest, _ = strings.Cut(rest, `"`)
			f.suffix += head
		case "[":
			head, rest, _ = strings.Cut(rest, "]")
			if strings.ContainsAny(head, "<=>") {
				return f, false
			}
		case `\`, "_", "*": // a literal character, or padding
			next := firstRune(rest)
			rest = rest[len(next):]
			if head == `\` {
				f.suffix += next
			}
		case "/", "E", "e":
			return f, false
		case ",":
		case ".":
			digits = &f.fraction
			f.suffix += head
		default:
			f.percent = f.percent || head == "%"
			f.suffix += head
		}
		code = rest
	}
	return f, len(f.whole) > 0 && len(f.fraction) < 15
}

func firstRune(s string) string {
	for i := range s {
		if i > 0 {
			return s[:i]
		}
	}
	return s
}

// show formats a number that is not negative.
func (f numberFormat) show(v float64) string {
	if f.percent {
		v *= 100
	}
	scale := math.Pow10(len(f.fraction))
	whole, fraction, _ := strings.Cut(strconv.FormatFloat(math.Round(round15(v*scale))/scale, 'f', len(f.fraction), 64), ".")
	whole = strings.TrimLeft(whole, "0")
	var out strings.Builder
	for i, p := range f.whole {
		out.WriteString(p.before)
		switch end := len(whole) - len(f.whole) + i + 1; {
		case end > 0 && i == 0:
			out.WriteString(whole[:end])
		case end > 0:
			out.WriteByte(whole[end-1])
		case p.required:
			out.WriteByte('0')
		}
	}
	for i, p := range f.fraction {
		out.WriteString(p.before)
		if p.required || i < len(strings.TrimRight(fraction, "0")) {
			out.WriteByte(fraction[i])
		}
	}
	return out.String() + f.suffix
}

// showNumber returns a number as a cell with that format code shows it.
func showNumber(v float64, code string) string {
	sign := ""
	if _, negative, has := strings.Cut(code, ";"); v < 0 && has {
		code = negative // which brings its own sign
	} else if v < 0 {
		sign = "-"
	}
	if f, ok := parseFormat(code); ok {
		return sign + f.show(math.Abs(v))
	}
	return strconv.FormatFloat(round15(v), 'f', -1, 64)
}
