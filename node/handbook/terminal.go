package handbook

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/yuin/goldmark/v2/ast"
	table "github.com/yuin/goldmark/v2/extension/ast"

	"outrider/mesh/lazyregexp"
)

const columns = 80

// Text is the page for a terminal: wrapped, without pictures, and with help commands for links.
func (p Page) Text() string {
	doc, src := parse(p.text)
	parts := []string{p.Title}
	for _, n := range children(doc) {
		if lines := src.block(n); len(lines) > 0 {
			parts = append(parts, strings.Join(lines, "\n"))
		}
	}
	return strings.Join(parts, "\n\n") + "\n"
}

func (s source) block(n ast.Node) (lines []string) {
	switch n := n.(type) {
	case *ast.Heading:
		title := s.inline(n)
		return []string{title, strings.Repeat("-", utf8.RuneCountInString(title))}
	case *ast.CodeBlock:
		for _, line := range s.lines(n) {
			lines = append(lines, "    "+line)
		}
	case *ast.List:
		for i, item := range children(n) {
			marker := "- "
			if n.IsOrdered() {
				marker = fmt.Sprintf("%d. ", n.Start+i)
			}
			lines = append(lines, wrap(marker, s.inline(item))...)
		}
	case *table.Table:
		return s.table(n)
	default:
		return wrap("", s.inline(n))
	}
	return lines
}

// table prints each row as a list entry, because most tables are wider than a terminal.
func (s source) table(n ast.Node) (lines []string) {
	header := n.FirstChild()
	heads := children(header)
	var rows []ast.Node
	if len(heads) <= 2 { // otherwise each cell gets its heading
		rows = append(rows, header)
	}
	if body := header.NextSibling(); body != nil {
		rows = append(rows, children(body)...)
	}
	for _, row := range rows {
		cells := children(row)
		lines = append(lines, wrap("  ", s.inline(cells[0]))...)
		for i, cell := range cells[1:] {
			text := s.inline(cell)
			if len(heads) > 2 {
				text = s.inline(heads[i+1]) + ": " + text
			}
			lines = append(lines, wrap("      ", text)...)
		}
	}
	return lines
}

func (s source) inline(parent ast.Node) string {
	var b strings.Builder
	for _, n := range children(parent) {
		switch n := n.(type) {
		case *ast.Image:
		case *ast.Text:
			b.WriteString(n.Value.Value(s))
			if n.SoftLineBreak() {
				b.WriteByte(' ')
			}
		case *ast.CodeSpan:
			b.WriteString("`" + n.Value.Value(s) + "`")
		case *ast.Link:
			topic, _, _ := strings.Cut(n.Destination.Value(s), ".md")
			fmt.Fprintf(&b, "%s (`outrider help %s`)", s.inline(n), topic)
		default:
			b.WriteString(s.inline(n))
		}
	}
	return b.String()
}

// unbroken matches a word. Code counts as one word, so that commands can be copied.
var unbroken = lazyregexp.New("(?:`[^`]*`|\\S)+")

// wrap fills lines with text. The first begins with prefix and the others align with it.
func wrap(prefix, text string) (lines []string) {
	for _, word := range unbroken().FindAllString(text, -1) {
		if last := len(lines) - 1; last >= 0 && utf8.RuneCountInString(lines[last]+word) < columns {
			lines[last] += " " + word
			continue
		}
		lines = append(lines, prefix+word)
		prefix = strings.Repeat(" ", len(prefix))
	}
	return lines
}
