package web

import (
	"bytes"
	"path"
)

// lean minifies a script or style sheet by removing indentation, empty lines and whole-line
// comments. Each remaining line is otherwise as its author wrote it. Multi-line template
// literals are left intact, because their white space matters.
func lean(name string, data []byte) []byte {
	switch path.Ext(name) {
	case ".css":
		return leanLines(data, false)
	case ".js", ".mjs":
		return leanLines(data, true)
	}
	return data
}

func leanLines(data []byte, script bool) []byte {
	out := make([]byte, 0, len(data))
	comment, template := false, false
	for line := range bytes.Lines(data) {
		switch text := bytes.TrimSpace(line); {
		case template:
			out = append(out, line...)
			template = openTemplate(line, true)
		case comment:
			comment = !bytes.HasSuffix(text, []byte("*/"))
		case len(text) == 0, script && bytes.HasPrefix(text, []byte("//")):
		case bytes.HasPrefix(text, []byte("/*")):
			comment = !bytes.Contains(text, []byte("*/"))
			if !comment && !bytes.HasSuffix(text, []byte("*/")) { // code follows it
				out = append(append(out, text...), '\n')
			}
		default:
			out = append(append(out, text...), '\n')
			template = script && openTemplate(text, false)
		}
	}
	return out
}

// openTemplate reports whether a template literal is open after line, given whether one was
// open before it. It just counts unescaped backquotes, so those in strings and regular
// expressions must be escaped in the source. A test enforces that.
func openTemplate(line []byte, open bool) bool {
	for i := 0; i < len(line); i++ {
		switch line[i] {
		case '\\':
			i++
		case '`':
			open = !open
		}
	}
	return open
}
