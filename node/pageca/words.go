package pageca

import (
	"html"
	"html/template"
	"strings"

	"outrider/node/lang"
)

// commands are what the instructions ask people to type, in every language.
var commands = map[string]string{
	"console":  "outrider web",
	"hashfile": "certutil -hashfile outrider-ca.crt SHA256",
	"openssl":  "openssl x509 -noout -fingerprint -sha256 -in outrider-ca.pem",
	"nssdb":    "certutil -d sql:$HOME/.pki/nssdb -A -t C,, -n outrider -i outrider-ca.pem",
	"update":   "update-ca-certificates",
}

// words provides the template with the sentences of the instructions, for one CA in one language.
type words struct {
	*lang.Language
	ca              *CA
	replaced, other string
}

// Say returns a sentence as HTML. Markup comes only from argument, never from a language file.
func (w words) Say(key string) template.HTML {
	return template.HTML(lang.Fill(w.text(key), w.argument))
}

func (w words) text(key string) string { return html.EscapeString(w.CA.Plain(key)) }

func (w words) argument(name string) string {
	code := func(s string) string { return "<code>" + html.EscapeString(s) + "</code>" }
	switch name {
	case "name":
		return html.EscapeString(w.ca.Name())
	case "old":
		return html.EscapeString(w.replaced)
	case "thumbprint":
		return `<code id="thumbprint">` + html.EscapeString(w.ca.Thumbprint()) + "</code>"
	case "hash":
		return code(strings.ToLower(strings.ReplaceAll(w.ca.Fingerprint(), ":", "")))
	case "link":
		return `<a href="` + html.EscapeString(w.other) + `">` + w.text("other.link") + "</a>"
	case "beyond":
		var all strings.Builder
		for _, site := range w.ca.Beyond() {
			all.WriteString(strings.ReplaceAll(w.text("own.beyond"), "{site}", code(site)))
		}
		return all.String()
	}
	return code(commands[name])
}

// Others returns the languages that the page offers besides its own.
func (w words) Others() (all []*lang.Language) {
	for _, code := range lang.Codes() {
		if code != w.Code {
			all = append(all, lang.Of(code))
		}
	}
	return all
}
