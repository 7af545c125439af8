package handbook

import (
	"io/fs"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

func TestPages(t *testing.T) {
	names, err := fs.Glob(files, "[a-z]*")
	if err != nil || len(names) != len(Pages()) {
		t.Errorf("README.md lists %d pages, but the files are %v (%v)", len(Pages()), names, err)
	}
	kind := regexp.MustCompile(`^(text|item|step|toml|sh [a-z]+)$`)
	code := regexp.MustCompile(`(?s)<code.*?</code>`)
	help := regexp.MustCompile("`outrider help ([^`]+)`")
	for _, p := range Pages() {
		if n := strings.Count(p.text, "\n"); p.Title == "" || n > 200 {
			t.Errorf("%s: %q has %d lines: split it", p.Topic, p.Title, n)
		}
		for _, b := range p.Blocks() {
			if !kind.MatchString(b.Kind) {
				t.Errorf("%s: a block of the kind %q", p.Topic, b.Kind)
			}
		}
		if prose := code.ReplaceAllString(p.HTML(), ""); strings.ContainsAny(prose, "*`|") || strings.Contains(prose, "<!--") {
			t.Errorf("%s: some Markdown was not rendered: %s", p.Topic, prose)
		}
		for _, m := range help.FindAllStringSubmatch(p.Text(), -1) {
			if _, ok := Find(m[1]); !ok {
				t.Errorf("%s: there is no page on %q", p.Topic, m[1])
			}
		}
	}
}

func TestTitlesAreThoseOfThePages(t *testing.T) {
	want := Pages()
	for i := range want {
		want[i].text = ""
	}
	if got := Titles(); !reflect.DeepEqual(got, want) {
		t.Errorf("titles = %v, want %v", got, want)
	}
}

func TestReleasedTopicsAreFound(t *testing.T) {
	for topic := range strings.FieldsSeq(`members inviting admins adminpage phones passwords messages files transfers
		writing chats groups drawers photos joining calls cameras talk atak objects enrolment feeds missions position
		maps stick policies switches federation archive core health nodes updates backup lost
		start watch moving saved profiles install unattended ports radios lora meshtastic silence accounts configlinks usb
		activity api limits glossary`) {
		if _, ok := Find(topic); !ok {
			t.Errorf("no page on %q", topic)
		}
	}
}

func TestMergedTopicsLeadToTheirText(t *testing.T) {
	for _, c := range []struct{ former, topic, command string }{
		{"passwords", "accounts", "outrider user sheet"},
		{"saved", "files", "outrider saved put"},
		{"drawers", "files", "outrider saved put"},
		{"meshtastic", "lora", "outrider radio bridge start"},
	} {
		p, _ := Find(c.former)
		if p.Topic != c.topic {
			t.Errorf("Find(%q) has the topic %q, want %q", c.former, p.Topic, c.topic)
		}
		if !strings.Contains(p.Text(), c.command) {
			t.Errorf("the page on %q lacks %q, want the former page's commands", c.former, c.command)
		}
	}
}

func TestLinksLeadToSections(t *testing.T) {
	for _, p := range Pages() {
		for _, link := range pageLink().FindAllStringSubmatch(p.text, -1) {
			target, ok := Find(link[2])
			if !ok {
				t.Errorf("%s: %s leads to no page", p.Topic, link[0])
				continue
			}
			id, hasSection := strings.CutPrefix(link[3], "#")
			if hasSection && !strings.Contains(target.HTML(), ` id="`+id+`"`) {
				t.Errorf("%s: %s leads to no section, want a heading with the id %q", p.Topic, link[0], id)
			}
		}
		if strings.Contains(p.HTML(), `.md"`) || strings.Contains(p.HTML(), ".md#") {
			t.Errorf("%s: a link still leads to a Markdown file, want /handbook/TOPIC", p.Topic)
		}
	}
}

// Pictures are part of the binary, which travels over radios in an update.
func TestPicturesAreSmallAndUsed(t *testing.T) {
	var all strings.Builder
	for _, p := range Pages() {
		all.WriteString(p.text)
	}
	names, err := fs.Glob(Pictures, "pictures/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if data, err := Pictures.ReadFile(name); err != nil || len(data) > 80_000 {
			t.Errorf("%s has %d bytes (%v)", name, len(data), err)
		}
		if !strings.Contains(all.String(), "("+name+")") {
			t.Errorf("no page shows %s", name)
		}
	}
}

func TestRendering(t *testing.T) {
	p := Page{Title: "A < B", text: "## Use\n\nSee [the core](core.md#set-up),\nor **ask**.\n\n![Map](pictures/map.png)\n\n" +
		"1. " + strings.Repeat("word ", 13) + "`outrider core sync`\n\n| A | B | C |\n|---|---|---|\n| a | b | c |\n\n```sh first\noutrider up &\n```\n"}
	for _, want := range []string{"<h1>A &lt; B</h1>", `<h2 id="use">Use</h2>`, `href="/handbook/core#set-up"`, `src="/handbook/pictures/map.png"`, "<td>b</td>", "up &amp;"} {
		if !strings.Contains(p.HTML(), want) {
			t.Errorf("no %s in %s", want, p.HTML())
		}
	}
	want := "A < B\n\nUse\n---\n\nSee the core (`outrider help core`), or ask.\n\n" +
		"1." + strings.Repeat(" word", 13) + "\n   `outrider core sync`\n\n  a\n      B: b\n      C: c\n\n    outrider up &\n"
	if got := p.Text(); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if b := p.Blocks(); !reflect.DeepEqual(b[len(b)-1], Block{"sh first", []string{"outrider up &"}}) {
		t.Errorf("blocks: %q", b)
	}
}
