package nodecmd

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// A screen remembers what a terminal displays, so that only changes need to be sent: a 9,600
// baud serial line carries 960 characters a second. It uses three ECMA-48 sequences (cursor
// position, erase display, erase line), which every terminal since the VT100 supports.
type screen struct {
	lines         []string
	width, height int
}

// paint returns the output that updates the terminal to show lines.
func (s *screen) paint(lines []string, width, height int) string {
	var b strings.Builder
	if width != s.width || height != s.height {
		b.WriteString("\x1b[2J")
		s.lines = nil
		s.width = width
		s.height = height
	}
	for i := range max(len(lines), len(s.lines)) {
		var oldText, newText string
		if i < len(s.lines) {
			oldText = s.lines[i]
		}
		if i < len(lines) {
			newText = lines[i]
		}
		writeRowDiff(&b, i+1, []rune(oldText), []rune(newText))
	}
	s.lines = append(s.lines[:0:0], lines...)
	return b.String()
}

// writeRowDiff writes the output that changes a row from oldText to newText: the span that
// differs, and an erase sequence if the row has become shorter.
func writeRowDiff(b *strings.Builder, row int, oldText, newText []rune) {
	first := 0
	for first < len(oldText) && first < len(newText) && oldText[first] == newText[first] {
		first++
	}
	if first == len(oldText) && first == len(newText) {
		return
	}
	last := len(newText)
	if len(oldText) == len(newText) {
		for last > first && oldText[last-1] == newText[last-1] {
			last--
		}
	}
	fmt.Fprintf(b, "\x1b[%d;%dH%s", row, first+1, string(newText[first:last]))
	if len(oldText) > len(newText) {
		b.WriteString("\x1b[K")
	}
}

func isTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}

// terminalSize returns the terminal's columns and lines, or defaults if it reports none, as on
// a serial line.
func terminalSize(f *os.File) (width, height int) {
	ws, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil || ws.Col == 0 || ws.Row == 0 {
		return serialWidth, serialHeight
	}
	return max(minWidth, int(ws.Col)), max(minHeight, int(ws.Row))
}

// rawMode turns off line buffering and echo (termios(3)), and returns a function that restores
// them. Ctrl-C still sends a signal.
func rawMode(f *os.File) (restore func(), err error) {
	fd := int(f.Fd())
	old, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return nil, err
	}
	t := *old
	t.Lflag &^= unix.ICANON | unix.ECHO
	t.Cc[unix.VMIN], t.Cc[unix.VTIME] = 1, 0
	if err := unix.IoctlSetTermios(fd, unix.TCSETS, &t); err != nil {
		return nil, err
	}
	return func() { _ = unix.IoctlSetTermios(fd, unix.TCSETS, old) }, nil
}
