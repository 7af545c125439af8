package find

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"strings"
	"time"
	"unicode"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpd"
	"outrider/node/lang"
)

// A format writes an export.
type format struct {
	media        string
	head         func(b *bytes.Buffer, c wire.Conversation, to reader)
	message      func(b *bytes.Buffer, m wire.Message, to reader)
	between, end string
}

// A reader is whom an export is written for.
type reader struct {
	zone *time.Location
	*lang.Language
}

// say is a word of the export, with value in the place of its one argument.
func (r reader) say(key, value string) string {
	return lang.Fill(r.Export.Plain(key), func(string) string { return value })
}

var formats = map[string]format{
	"txt":  {media: "text/plain", head: textHead, message: textMessage},
	"html": {media: "text/html", head: htmlHead, message: htmlMessage, end: "</main></body></html>\n"},
	"json": {media: "application/json", head: jsonHead, message: jsonMessage, between: ",\n", end: "\n]}\n"},
}

// export is GET /v1/export. It holds one page at a time, and each write has a deadline. An error
// after the first byte breaks the connection, so that nobody takes a part for the whole.
func export(w http.ResponseWriter, r *httpd.Request) error {
	q, err := r.Query("in", "to", "tz", "format", "lang")
	if err != nil {
		return err
	}
	kind := cmp.Or(q["format"], "txt")
	f, known := formats[kind]
	if !known {
		return invalid("format must be html, txt or json")
	}
	code := cmp.Or(q["lang"], lang.English)
	if !lang.Has(code) {
		return invalid("lang must be one of %s", strings.Join(lang.Codes(), ", "))
	}
	c, zone, err := inZone(r, q)
	if err != nil {
		return err
	}
	row, err := r.Session.Talk().Find().Conversation(r.Context(), c)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", f.media+"; charset=utf-8")
	w.Header().Set("Content-Disposition", `attachment; filename="chat-`+row.ID.String()[:8]+"."+kind+`"`)
	rc := http.NewResponseController(w)
	var b bytes.Buffer
	to := reader{zone, lang.Of(code)}
	f.head(&b, r.Session.ConversationView(row), to)
	between := ""
	for page := (chat.Window{Newer: true}); page.Newer; b.Reset() {
		if page, err = nextPage(r, row.ID, page.Messages); err != nil {
			panic(http.ErrAbortHandler)
		}
		for _, m := range page.Messages {
			b.WriteString(between)
			f.message(&b, exported(r.Session.MessageView(m)), to)
			between = f.between
		}
		if !page.Newer {
			b.WriteString(f.end)
		}
		_ = rc.SetWriteDeadline(time.Now().Add(r.Pause))
		if _, err := w.Write(b.Bytes()); err != nil {
			panic(http.ErrAbortHandler)
		}
	}
	return nil
}

// nextPage goes on behind the last of a page's messages that is still there.
func nextPage(r *httpd.Request, conv chat.ConversationID, page []chat.Message) (next chat.Window, err error) {
	const size = 100
	if len(page) == 0 {
		return r.Session.Talk().Find().Window(r.Context(), conv, chat.Where{Start: true, Limit: size})
	}
	for i := len(page) - 1; i >= 0; i-- {
		if next, err = r.Session.Talk().Find().Window(r.Context(), conv, chat.Where{After: page[i].ID, Limit: size}); !errors.Is(err, chat.ErrNotFound) {
			break
		}
	}
	return next, err
}

// exported takes from a message what must not outlive it in a file: content that burns, and
// quotes, which may be of such content.
func exported(m wire.Message) wire.Message {
	if m.BurnS > 0 {
		m.Text, m.File, m.Location, m.Mentions = nil, nil, nil, nil
	}
	if m.ReplyTo != nil {
		m.ReplyTo.Text = ""
	}
	return m
}

// said is the user's own text of a message, or else the node's words on it.
func said(m wire.Message, to reader) (text, remark string) {
	switch {
	case m.State == string(chat.StateRecalled):
		return "", to.Export.Plain("recalled")
	case m.BurnS > 0:
		return "", to.Export.Plain("burns")
	case m.Withheld != "":
		return "", to.Export.Plain("withheld")
	case m.File != nil:
		return m.File.Name, to.Count(to.Export["file"], int64(m.File.Size))
	case m.Location != nil:
		return m.Location.Note, to.say("position", strings.TrimSpace(fmt.Sprintf("%.6f, %.6f %s", m.Location.Lat, m.Location.Lon, m.Location.MGRS)))
	case m.Call != nil:
		return "", to.Export.Plain("call")
	case m.Words() == "":
		return "", to.Export.Plain("expired")
	}
	return m.Words(), ""
}

// facts are the time of a message and what else stands above it.
func facts(m wire.Message, to reader, remark string) string {
	all := []string{m.Sent.In(to.zone).Format("2006-01-02 15:04:05 Z07:00")}
	if m.Precedence != "routine" {
		all = append(all, strings.ToUpper(m.Precedence))
	}
	if m.ReplyTo != nil {
		all = append(all, to.Export.Plain("reply"))
	}
	if !m.Edited.IsZero() {
		all = append(all, to.Export.Plain("edited"))
	}
	if remark != "" {
		all = append(all, remark)
	}
	return strings.Join(all, " · ")
}

// harmless replaces what a terminal or an editor would act on, and breaks lines with a text of our own.
func harmless(s, newline string) string {
	s = strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\u2028' || r == '\u2029':
			return '\n'
		case r != '\t' && unicode.IsControl(r), r >= '\u202a' && r <= '\u202e', r >= '\u2066' && r <= '\u2069':
			return unicode.ReplacementChar
		}
		return r
	}, strings.ReplaceAll(s, "\r\n", "\n"))
	return strings.ReplaceAll(s, "\n", newline)
}

func textHead(b *bytes.Buffer, c wire.Conversation, to reader) {
	fmt.Fprintln(b, to.say("chat", harmless(c.With.Name, " ")))
}

// textMessage indents every line of a text, so that none passes for the head of another message.
func textMessage(b *bytes.Buffer, m wire.Message, to reader) {
	const indent = "\n    "
	text, remark := said(m, to)
	fmt.Fprintf(b, "\n%s · %s", facts(m, to, remark), harmless(m.From.Name, " "))
	if text != "" {
		b.WriteString(indent + harmless(text, indent))
	}
	b.WriteByte('\n')
}

func escaped(s string) string { return html.EscapeString(harmless(s, "\n")) }

func htmlHead(b *bytes.Buffer, c wire.Conversation, to reader) {
	fmt.Fprintf(b, `<!doctype html>
<html lang="%[2]s"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>%[1]s</title><style>
:root{color-scheme:light dark}body{font:1rem/1.4 system-ui,sans-serif;max-width:46rem;margin:auto;padding:1rem}
article{margin:.5rem 15%% .5rem 0;padding:.5rem .75rem;border-radius:.75rem;background:#8882;break-inside:avoid}
.own{margin:.5rem 0 .5rem 15%%;background:#48f3}p{margin:.25rem 0 0;white-space:pre-wrap;overflow-wrap:anywhere}
</style></head><body><main><h1 dir="auto">%[1]s</h1>
`, escaped(c.With.Name), to.Code)
}

func htmlMessage(b *bytes.Buffer, m wire.Message, to reader) {
	text, remark := said(m, to)
	own, answers := "", ""
	if m.Outgoing {
		own = ` class="own"`
	}
	if m.ReplyTo != nil && m.ReplyTo.ID != "" {
		answers = ` <a href="#` + m.ReplyTo.ID + `">` + escaped(to.Export.Plain("original")) + "</a>"
	}
	fmt.Fprintf(b, `<article id="%s"%s><b><bdi>%s</bdi></b> <small>%s%s</small><p dir="auto">%s</p></article>`+"\n",
		m.ID, own, escaped(m.From.Name), escaped(facts(m, to, remark)), answers, escaped(text))
}

func jsonHead(b *bytes.Buffer, c wire.Conversation, _ reader) {
	with, _ := json.Marshal(c.With) // our own types
	fmt.Fprintf(b, `{"in":%q,"with":%s,"messages":[`+"\n", c.In, with)
}

func jsonMessage(b *bytes.Buffer, m wire.Message, _ reader) {
	line, _ := json.Marshal(m)
	b.Write(line)
}
