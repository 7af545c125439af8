package setup

import (
	"context"
	"html/template"
	"io"
	"strings"

	"outrider/offline/deeplink"
	"outrider/offline/invite"
)

// A Label is what a person needs to set a device up.
type Label struct {
	Code        string   `json:"code"`
	URLs        []string `json:"urls"`
	Link        string   `json:"link,omitempty"` // opens the page with the code filled in
	Fingerprint string   `json:"ca_sha256"`
}

// Label returns the device's label.
func (d Device) Label(ctx context.Context) (l Label, err error) {
	err = d.fresh(func() error {
		p, _, err := d.page(nil, false)
		if err != nil {
			return err
		}
		info, err := p.Page(ctx)
		if err != nil {
			return err
		}
		for _, u := range info.URLs { // plain HTTP leads a new phone to the CA, not to a warning
			l.URLs = append(l.URLs, strings.Replace(u, "https:", "http:", 1))
		}
		l.Fingerprint = info.CA.Fingerprint
		l.Code, err = d.code()
		if urls := p.SecureURLs(); len(urls) > 0 { // the last is the name, which outlasts the addresses
			l.Link = urls[len(urls)-1] + "#DEVICE-" + l.Code
		}
		return err
	})
	return l, err
}

var labelPage = template.Must(template.New("").Parse(`<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>Outrider setup label</title>
<style>body { font: 9pt/1.3 sans-serif; width: 80mm; color: #000; background: #fff } svg { width: 45mm } code { display: block; overflow-wrap: anywhere } b { font: bold 16pt monospace }</style>
{{.QR}}
<p>To set up this Outrider node, open this address and install the certificate:{{range .URLs}}<code>{{.}}</code>{{end}}
<p>Then scan the QR code, or type the device code:<br><b>{{.Code}}</b>
<p>CA fingerprint (SHA-256)<code>{{.Fingerprint}}</code>
`))

// WriteHTML writes the label for printing.
func (l Label) WriteHTML(w io.Writer) error {
	var svg strings.Builder
	if l.Link != "" {
		code, err := deeplink.QR(l.Link)
		if err == nil {
			err = invite.SVG(&svg, code)
		}
		if err != nil {
			return err
		}
	}
	return labelPage.Execute(w, struct {
		Label
		QR template.HTML // of numbers alone
	}{l, template.HTML(svg.String())})
}
