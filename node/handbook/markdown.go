package handbook

import (
	"html"
	"strings"
	"sync"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	markup "github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/text"
)

var markdown = sync.OnceValue(func() goldmark.Markdown {
	return goldmark.New(
		goldmark.WithExtensions(extension.Table),
		goldmark.WithParserOptions(parser.WithAutoHeadingID()), // for links to sections
		goldmark.WithRendererOptions(markup.WithXHTML()),
	)
})

func (p Page) parse() (ast.Node, source) {
	src := []byte(p.text)
	return markdown().Parser().Parse(text.NewReader(src)), src
}

// source is the Markdown that the nodes of a syntax tree point into.
type source []byte

func (s source) lines(n ast.Node) (out []string) {
	for i := range n.Lines().Len() {
		line := n.Lines().At(i)
		out = append(out, strings.TrimRight(string(line.Value(s)), "\n"))
	}
	return out
}

func children(n ast.Node) (all []ast.Node) {
	for c := n.FirstChild(); c != nil; c = c.NextSibling() {
		all = append(all, c)
	}
	return all
}

// HTML is the page's body for a browser.
func (p Page) HTML() string {
	src := pageLink.ReplaceAllString(p.text, "[$1](/handbook/$2$3)")
	src = strings.ReplaceAll(src, "](pictures/", "](/handbook/pictures/")
	var b strings.Builder
	b.WriteString("<h1>" + html.EscapeString(p.Title) + "</h1>\n")
	_ = markdown().Convert([]byte(src), &b) // fails only if the writer does
	return b.String()
}

// A Block is a paragraph, a list item or a code block.
type Block struct {
	Kind  string // "text", "item", "step", or a code block's info string, such as "sh first"
	Lines []string
}

// Blocks splits a page into blocks. Headings and tables count as text.
func (p Page) Blocks() (out []Block) {
	doc, src := p.parse()
	for _, n := range children(doc) {
		switch n := n.(type) {
		case *ast.FencedCodeBlock:
			b := Block{Lines: src.lines(n)}
			if n.Info != nil {
				b.Kind = string(n.Info.Value(src))
			}
			out = append(out, b)
		case *ast.List:
			kind := "item"
			if n.IsOrdered() {
				kind = "step"
			}
			for _, item := range children(n) {
				out = append(out, Block{kind, []string{src.inline(item)}})
			}
		default:
			out = append(out, Block{"text", src.block(n)})
		}
	}
	return out
}
