package cli

import (
	"os"
	"strings"

	"golang.org/x/term"

	"outrider/offline/deeplink"
)

// quietZone is the width of the blank margin that a QR scanner needs, in modules, which are the
// code's small squares (ISO/IEC 18004, 6.3.8).
const quietZone = 4

// ShowQR draws a link's QR code if the output is a terminal. If the link is too long or the
// terminal too narrow, it prints the reason instead.
func (a *App) ShowQR(link string) {
	f, ok := a.Out.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return
	}
	code, err := deeplink.QR(link)
	if err != nil {
		a.Printf("no QR code: %s\n\n", Clean(err.Error()))
		return
	}
	columns, _, err := term.GetSize(int(f.Fd()))
	if need := code.Size + 2*quietZone; err == nil && columns > 0 && columns < need {
		a.Printf("no QR code: it needs a terminal of %d columns, this one has %d: widen the window or use a\nsmaller font, then try again\n\n", need, columns)
		return
	}
	a.Printf("%s\n", DrawQR(code.Size, code.Black))
}

// DrawQR renders a QR code of size by size modules with half-block characters, two rows to a
// line. It sets the colours explicitly, because scanners need dark on light whatever the
// terminal's theme.
func DrawQR(size int, black func(x, y int) bool) string {
	const onWhite, plainAgain = "\x1b[38;5;16;48;5;231m", "\x1b[0m"
	dark := func(x, y int) bool { return x >= 0 && y >= 0 && x < size && y < size && black(x, y) }
	var b strings.Builder
	for y := -quietZone; y < size+quietZone; y += 2 {
		b.WriteString(onWhite)
		for x := -quietZone; x < size+quietZone; x++ {
			switch top, bottom := dark(x, y), dark(x, y+1); {
			case top && bottom:
				b.WriteRune('█')
			case top:
				b.WriteRune('▀')
			case bottom:
				b.WriteRune('▄')
			default:
				b.WriteByte(' ')
			}
		}
		b.WriteString(plainAgain + "\n")
	}
	return b.String()
}
