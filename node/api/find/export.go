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
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/lang"
)

// A format is a file format in which a conversation can be exported.
type format struct {
	media        string // media type
	head         func(b *bytes.Buffer, c wire.Conversation, loc locale)
	message      func(b *bytes.Buffer, m wire.Message, loc locale)
	between, end string // written between two messages, and after the last
}

// A locale is the time zone and language in which an export is written.
type locale struct {
	zone *time.Location
	*lang.Language
}

// translate returns the export's phrase for key, with value as its only argument.
func (r locale) translate(key, value string) string {
	return lang.Fill(r.Export.Plain(key), func(string) string { return value })
}

var formats = map[string]format{
	"txt":  {media: "text/plain", head: textHead, message: textMessage},
	"html": {media: "text/html", head: htmlHead, message: htmlMessage, end: "</main></body></html>\n"},
	"json": {media: "application/json", head: jsonHead, message: jsonMessage, between: ",\n", end: "\n]}\n"},
}

// export is GET /v1/export. It holds one page of messages in memory at a time, and each write
// has a deadline. An error after the first byte aborts the connection, so that the client
// cannot mistake a partial export for a complete one.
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
	c, zone, err := conversationAndZone(r, q)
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
	loc := locale{zone, lang.Of(code)}
	f.head(&b, r.Session.ConversationView(row), loc)
	between := ""
	for page := (chat.Window{Newer: true}); page.Newer; b.Reset() {
		if page, err = nextPage(r, row.ID, page.Messages); err != nil {
			panic(http.ErrAbortHandler)
		}
		for _, m := range page.Messages {
			b.WriteString(between)
			f.message(&b, redactForExport(r.Session.MessageView(m)), loc)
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

// nextPage returns the messages after page, or the first ones if page is empty. Messages can be
// erased during an export, so it continues from the last message of page that still exists.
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

// redactForExport removes the content that must not outlive a message in a file: content that
// burns after reading, and quotes, which may repeat such content.
func redactForExport(m wire.Message) wire.Message {
	if m.BurnS > 0 {
		m.Text = nil
		m.File = nil
		m.Location = nil
		m.Mentions = nil
	}
	if m.ReplyTo != nil {
		m.ReplyTo.Text = ""
	}
	return m
}

// textAndRemark returns the text that the sender wrote, and a translated remark for a message
// that is not a plain text or has no content left.
func textAndRemark(m wire.Message, loc locale) (text, remark string) {
	switch {
	case m.State == string(chat.StateRecalled):
		return "", loc.Export.Plain("recalled")
	case m.BurnS > 0:
		return "", loc.Export.Plain("burns")
	case m.Withheld != "":
		return "", loc.Export.Plain("withheld")
	case m.File != nil:
		return m.File.Name, loc.Count(loc.Export["file"], int64(m.File.Size))
	case m.Location != nil:
		return m.Location.Note, loc.translate("position", strings.TrimSpace(fmt.Sprintf("%.6f, %.6f %s", m.Location.Lat, m.Location.Lon, m.Location.MGRS)))
	case m.Call != nil:
		return "", loc.Export.Plain("call")
	case m.Words() == "":
		return "", loc.Export.Plain("expired")
	}
	return m.Words(), ""
}

// headerLine returns the line above a message: its time, its precedence, whether it is a reply
// or was edited, and the remark from textAndRemark.
func headerLine(m wire.Message, loc locale, remark string) string {
	all := []string{m.Sent.In(loc.zone).Format("2006-01-02 15:04:05 Z07:00")}
	if m.Precedence != "routine" {
		all = append(all, strings.ToUpper(m.Precedence))
	}
	if m.ReplyTo != nil {
		all = append(all, loc.Export.Plain("reply"))
	}
	if !m.Edited.IsZero() {
		all = append(all, loc.Export.Plain("edited"))
	}
	if remark != "" {
		all = append(all, remark)
	}
	return strings.Join(all, " · ")
}

// sanitize replaces control and bidirectional formatting characters, which a terminal or editor
// would act on, and writes lineBreak in place of each line break.
func sanitize(s, lineBreak string) string {
	s = strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\u2028' || r == '\u2029':
			return '\n'
		case r != '\t' && unicode.IsControl(r), r >= '\u202a' && r <= '\u202e', r >= '\u2066' && r <= '\u2069':
			return unicode.ReplacementChar
		}
		return r
	}, strings.ReplaceAll(s, "\r\n", "\n"))
	return strings.ReplaceAll(s, "\n", lineBreak)
}

func textHead(b *bytes.Buffer, c wire.Conversation, loc locale) {
	fmt.Fprintln(b, loc.translate("chat", sanitize(c.With.Name, " ")))
}

// textMessage writes m as plain text. It indents every line of the content, so that none can
// pass for the header of another message.
func textMessage(b *bytes.Buffer, m wire.Message, loc locale) {
	const indent = "\n    "
	text, remark := textAndRemark(m, loc)
	fmt.Fprintf(b, "\n%s · %s", headerLine(m, loc, remark), sanitize(m.From.Name, " "))
	if text != "" {
		b.WriteString(indent + sanitize(text, indent))
	}
	b.WriteByte('\n')
}

func escaped(s string) string { return html.EscapeString(sanitize(s, "\n")) }

func htmlHead(b *bytes.Buffer, c wire.Conversation, loc locale) {
	fmt.Fprintf(b, `<!doctype html>
<html lang="%[2]s"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>%[1]s</title><style>
:root{color-scheme:light dark}body{font:1rem/1.4 system-ui,sans-serif;max-width:46rem;margin:auto;padding:1rem}
article{margin:.5rem 15%% .5rem 0;padding:.5rem .75rem;border-radius:.75rem;background:#8882;break-inside:avoid}
.own{margin:.5rem 0 .5rem 15%%;background:#48f3}p{margin:.25rem 0 0;white-space:pre-wrap;overflow-wrap:anywhere}
</style></head><body><main><h1 dir="auto">%[1]s</h1>
`, escaped(c.With.Name), loc.Code)
}

func htmlMessage(b *bytes.Buffer, m wire.Message, loc locale) {
	text, remark := textAndRemark(m, loc)
	own, answers := "", ""
	if m.Outgoing {
		own = ` class="own"`
	}
	if m.ReplyTo != nil && m.ReplyTo.ID != "" {
		answers = ` <a href="#` + m.ReplyTo.ID + `">` + escaped(loc.Export.Plain("original")) + "</a>"
	}
	fmt.Fprintf(b, `<article id="%s"%s><b><bdi>%s</bdi></b> <small>%s%s</small><p dir="auto">%s</p></article>`+"\n",
		m.ID, own, escaped(m.From.Name), escaped(headerLine(m, loc, remark)), answers, escaped(text))
}

func jsonHead(b *bytes.Buffer, c wire.Conversation, _ locale) {
	with, _ := json.Marshal(c.With) // cannot fail for this type
	fmt.Fprintf(b, `{"in":%q,"with":%s,"messages":[`+"\n", c.In, with)
}

func jsonMessage(b *bytes.Buffer, m wire.Message, _ locale) {
	line, _ := json.Marshal(m)
	b.Write(line)
}
