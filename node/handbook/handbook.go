// Package handbook has the manual of tasks for people who run a node and use it:
// one short page a task. Every node serves it at /handbook/, so that it is there
// without internet, and `outrider help TOPIC` prints it.
//
// The pages are Markdown, as far as this package reads it: headings, paragraphs,
// lists, **bold**, `code`, and blocks of code. A block marked "sh first" has commands
// for a machine of that name; field-tests/twomachines carries all of them out.
package handbook

import (
	"embed"
	"html"
	"regexp"
	"strings"
)

//go:embed *.md
var files embed.FS

// topics are the pages in the order of the handbook.
var topics = []string{
	"members", "inviting", "admins", "adminpage", "phones", "passwords", "messages", "files", "transfers", "writing", "chats", "groups", "drawers", "photos", "joining", "calls", "cameras", "talk", "atak", "objects", "enrolment", "feeds", "missions", "position", "maps",
	"stick", "policies", "switches", "federation", "archive", "core", "health", "nodes", "updates", "backup", "lost",
}

// A Page is one task.
type Page struct {
	Topic string // one word, as in a path or behind `outrider help`
	Title string
	text  string // Markdown behind the title
}

// Pages returns the handbook.
func Pages() []Page {
	pages := make([]Page, len(topics))
	for i, topic := range topics {
		raw, err := files.ReadFile(topic + ".md")
		if err != nil {
			panic("handbook: " + err.Error()) // embedded at build time
		}
		title, text, _ := strings.Cut(string(raw), "\n")
		pages[i] = Page{topic, strings.TrimPrefix(title, "# "), strings.TrimSpace(text) + "\n"}
	}
	return pages
}

// Find returns the page on a topic.
func Find(topic string) (Page, bool) {
	for _, p := range Pages() {
		if p.Topic == topic {
			return p, true
		}
	}
	return Page{}, false
}

// Block is a piece of a page: lines of one kind.
type Block struct {
	Kind  string // "text", "item", "step", or the mark of a block of code: "sh first", "toml"
	Lines []string
}

// Blocks takes a page apart.
func (p Page) Blocks() (out []Block) {
	code, open := false, false // in a block of code; the last block goes on
	for line := range strings.Lines(p.text) {
		line = strings.TrimRight(line, "\n")
		mark, fence := strings.CutPrefix(line, "```")
		item, isItem := strings.CutPrefix(line, "- ")
		step := stepMark.FindString(line)
		switch {
		case fence && !code:
			out, code = append(out, Block{Kind: mark}), true
		case fence:
			code, open = false, false
		case code:
			out[len(out)-1].Lines = append(out[len(out)-1].Lines, line)
		case line == "":
			open = false
		case isItem:
			out, open = append(out, Block{"item", []string{item}}), true
		case step != "":
			out, open = append(out, Block{"step", []string{line[len(step):]}}), true
		case open:
			out[len(out)-1].Lines = append(out[len(out)-1].Lines, strings.TrimSpace(line))
		default:
			out, open = append(out, Block{"text", []string{line}}), true
		}
	}
	return out
}

var stepMark = regexp.MustCompile(`^[0-9]+\. `)

// Text is the page for a terminal.
func (p Page) Text() string {
	var b strings.Builder
	b.WriteString(p.Title + "\n\n")
	code := false
	for line := range strings.Lines(p.text) {
		switch {
		case strings.HasPrefix(line, "```"):
			code = !code
		case code:
			b.WriteString("    " + line)
		default:
			b.WriteString(strings.ReplaceAll(line, "**", ""))
		}
	}
	return b.String()
}

// HTML is the page's body for a browser.
func (p Page) HTML() string {
	var b strings.Builder
	b.WriteString("<h1>" + html.EscapeString(p.Title) + "</h1>\n")
	lists := map[string]string{"item": "ul", "step": "ol"}
	list := ""
	for _, bl := range p.Blocks() {
		if list != lists[bl.Kind] {
			if list != "" {
				b.WriteString("</" + list + ">\n")
			}
			if list = lists[bl.Kind]; list != "" {
				b.WriteString("<" + list + ">\n")
			}
		}
		switch text := strings.Join(bl.Lines, "\n"); bl.Kind {
		case "text":
			b.WriteString("<p>" + inline(text) + "</p>\n")
		case "item", "step":
			b.WriteString("<li>" + inline(text) + "</li>\n")
		default:
			b.WriteString("<pre>" + html.EscapeString(text) + "</pre>\n")
		}
	}
	if list != "" {
		b.WriteString("</" + list + ">\n")
	}
	return b.String()
}

var (
	codeMark = regexp.MustCompile("`([^`]+)`")
	boldMark = regexp.MustCompile(`(?s)\*\*(.+?)\*\*`)
	helpMark = regexp.MustCompile(`<code>outrider help ([a-z]+)</code>`)
)

// inline marks code and what is bold, and makes links to other pages of the
// commands that show them.
func inline(text string) string {
	text = codeMark.ReplaceAllString(html.EscapeString(text), "<code>$1</code>")
	text = boldMark.ReplaceAllString(text, "<strong>$1</strong>")
	return helpMark.ReplaceAllString(text, `<a href="/handbook/$1">$0</a>`)
}
