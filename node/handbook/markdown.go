package handbook

import (
	"html"
	"slices"
	"strings"
	"sync"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	markup "github.com/yuin/goldmark/v2/renderer/html"
)

var markdown = sync.OnceValue(func() parser.Parser {
	return parser.New(parser.WithExtensions(extension.NewTableParser()), parser.WithAutoHeadingID()) // ids for links to sections
})

var renderer = sync.OnceValue(func() markup.Renderer {
	return markup.New(markup.WithExtensions(extension.NewTableHTMLRenderer()), markup.WithXHTML())
})

func parse(text string) (ast.Node, source) {
	src := []byte(text)
	return markdown().Parse(src), src
}

// source is the Markdown that the nodes of a syntax tree point into.
type source []byte

func (s source) lines(n *ast.CodeBlock) (out []string) {
	for line := range strings.Lines(n.Value.Str(s)) {
		out = append(out, strings.TrimRight(line, "\n"))
	}
	return out
}

func children(n ast.Node) []ast.Node { return slices.Collect(n.Children()) }

// HTML is the page's body for a browser.
func (p Page) HTML() string {
	text := pageLink().ReplaceAllString(p.text, "[$1](/handbook/$2$3)")
	doc, src := parse(strings.ReplaceAll(text, "](pictures/", "](/handbook/pictures/"))
	var b strings.Builder
	b.WriteString("<h1>" + html.EscapeString(p.Title) + "</h1>\n")
	_ = renderer().Render(&b, src, doc) // fails only if the writer does
	return b.String()
}

// A Block is a paragraph, a list item or a code block.
type Block struct {
	Kind  string // "text", "item", "step", or a code block's info string, such as "sh first"
	Lines []string
}

// Blocks splits a page into blocks. Headings and tables count as text.
func (p Page) Blocks() (out []Block) {
	doc, src := parse(p.text)
	for _, n := range children(doc) {
		switch n := n.(type) {
		case *ast.CodeBlock:
			out = append(out, Block{n.Info.Value(src), src.lines(n)})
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
