// Package handbook is the user manual. Every node serves it at /handbook/, so that it is
// available offline, and `outrider help TOPIC` prints it.
//
// The pages are Markdown, and README.md lists them in order. A code block marked
// "sh first" has commands for the machine of that name; field-tests/twomachines runs them.
package handbook

import (
	"bufio"
	"embed"
	"slices"
	"strings"

	"outrider/mesh/lazyregexp"
)

//go:embed *.md
var files embed.FS

// Pictures has the screenshots, under the paths that pages use. `make screenshots` takes them.
//
//go:embed pictures
var Pictures embed.FS

// aliases maps a page's topic to the topics of former pages that were merged into it,
// so that their help commands and web addresses keep working.
var aliases = map[string][]string{
	"accounts": {"passwords"},
	"atak":     {"enrolment"},
	"chats":    {"writing"},
	"files":    {"transfers", "photos", "saved", "drawers"},
	"groups":   {"joining"},
	"lora":     {"meshtastic"},
	"maps":     {"position"},
	"members":  {"inviting"},
	"policies": {"switches"},
	"usb":      {"stick"},
}

// pageLink matches a link to another page: its text, the page's topic, and the "#section"
// that it points to, if any.
var pageLink = lazyregexp.New(`\[([^\]]+)\]\(([a-z]+)\.md(#[a-z0-9-]+)?\)`)

// A Page is one topic of the handbook.
type Page struct {
	Topic string // one word, used in the URL and after `outrider help`
	Title string
	text  string // the Markdown after the title
}

// Contents returns the table of contents, whose topic is empty.
func Contents() Page { return read("", "README.md") }

// Pages returns the pages in the order of the table of contents.
func Pages() []Page {
	var pages []Page
	for _, link := range pageLink().FindAllStringSubmatch(Contents().text, -1) {
		pages = append(pages, read(link[2], link[2]+".md"))
	}
	return pages
}

// Titles is Pages without the texts. It reads only the first line of each, since every command lists them for its help.
func Titles() []Page {
	var pages []Page
	for _, link := range pageLink().FindAllStringSubmatch(Contents().text, -1) {
		pages = append(pages, Page{Topic: link[2], Title: readTitle(link[2] + ".md")})
	}
	return pages
}

func readTitle(file string) string {
	f, err := files.Open(file)
	if err != nil {
		panic("handbook: " + err.Error()) // embedded at build time
	}
	defer f.Close()
	const usualTitle = 64
	line, _ := bufio.NewReaderSize(f, usualTitle).ReadString('\n') // an embedded file can only end
	return strings.TrimPrefix(strings.TrimSuffix(line, "\n"), "# ")
}

func read(topic, file string) Page {
	raw, err := files.ReadFile(file)
	if err != nil {
		panic("handbook: " + err.Error()) // embedded at build time
	}
	title, text, _ := strings.Cut(string(raw), "\n")
	return Page{topic, strings.TrimPrefix(title, "# "), strings.TrimSpace(text) + "\n"}
}

// Names returns the page's topic, followed by the former topics that lead to it.
func (p Page) Names() []string { return append([]string{p.Topic}, aliases[p.Topic]...) }

// Find returns the page on a current or former topic.
func Find(topic string) (Page, bool) {
	for _, p := range Pages() {
		if slices.Contains(p.Names(), topic) {
			return p, true
		}
	}
	return Page{}, false
}
