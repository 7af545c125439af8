package pageca

import (
	"html"
	"html/template"
	"strings"

	"outrider/node/lang"
)

// commands are what the instructions ask people to type, in every language.
var commands = map[string]string{
	"hashfile": "certutil -hashfile outrider-ca.crt SHA256",
	"openssl":  "openssl x509 -noout -fingerprint -sha256 -in outrider-ca.pem",
	"nssdb":    "certutil -d sql:$HOME/.pki/nssdb -A -t C,, -n outrider -i outrider-ca.pem",
	"update":   "update-ca-certificates",
}

// words provides the template with the sentences of the instructions, for one CA in one language.
type words struct {
	*lang.Language
	ca *CA // the CA that the instructions are for
	// replacedCA is the name of an old CA that devices should remove. networkCAURL is the
	// relative URL of the instructions for the network's CA. Either is "" if there is no such
	// CA.
	replacedCA, networkCAURL string
}

// Say returns the sentence with the given key as HTML, with its placeholders, such as {name},
// filled in. The text from the language file is escaped, so all markup comes from
// placeholderHTML.
func (w words) Say(key string) template.HTML {
	return template.HTML(lang.Fill(w.text(key), w.placeholderHTML))
}

// text returns the HTML-escaped sentence with the given key. w.CA is the language file's
// section for this page.
func (w words) text(key string) string { return html.EscapeString(w.CA.Plain(key)) }

// placeholderHTML returns the HTML that replaces the named placeholder in a sentence.
func (w words) placeholderHTML(name string) string {
	code := func(s string) string { return "<code>" + html.EscapeString(s) + "</code>" }
	switch name {
	case "name":
		return html.EscapeString(w.ca.Name())
	case "old":
		return html.EscapeString(w.replacedCA)
	case "thumbprint":
		return code(w.ca.Thumbprint())
	case "hash":
		return code(strings.ToLower(strings.ReplaceAll(w.ca.Fingerprint(), ":", "")))
	case "link":
		return `<a href="` + html.EscapeString(w.networkCAURL) + `">` + w.text("other.link") + "</a>"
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
