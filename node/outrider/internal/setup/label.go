package setup

import (
	"context"
	"encoding/base64"
	"html/template"
	"io"
	"strings"

	"rsc.io/qr"

	"outrider/node/home"
	"outrider/node/outrider/internal/hotspot"
)

// A Label is what a person needs to set a device up.
type Label struct {
	Code        string   `json:"code"`
	URLs        []string `json:"urls"`
	Link        string   `json:"link,omitempty"` // opens the page with the code filled in
	Fingerprint string   `json:"ca_sha256"`

	wifi home.WiFi // the hotspot, if it is on
	open string    // the plain HTTP form of the address in Link
}

// Label returns the device's label.
func (d Device) Label(ctx context.Context) (l Label, err error) {
	err = d.fresh(func() error {
		p, _, err := d.page(ctx, nil, false)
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
		l.wifi = home.LoadWiFi(d.Dir)
		if address := lastingURL(p.SecureURLs(), l.wifi); address != "" {
			l.Link = address + "#DEVICE-" + l.Code // only over HTTPS: a forged plain page could read the code
			l.open = strings.Replace(address, "https:", "http:", 1)
		}
		return err
	})
	return l, err
}

// lastingURL chooses the URL to print. The hotspot's address is fixed and needs no mDNS. Otherwise
// the last URL is used: the node's name, which outlasts its addresses.
func lastingURL(urls []string, wifi home.WiFi) (url string) {
	for _, url = range urls {
		if strings.Contains(url, "//"+wifi.Address+":") {
			break
		}
	}
	return url
}

var labelPage = template.Must(template.New("").Funcs(template.FuncMap{"qr": qrImage}).Parse(`<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>Outrider setup label</title>
<style>body { font: 9pt/1.3 sans-serif; width: 80mm; color: #000; background: #fff } h1 { font-size: 12pt } ol { padding: 0; list-style-position: inside }
li { overflow: hidden; padding: 2mm 0; border-top: 1px solid } img { float: right; width: 34mm; height: 34mm } code { display: block; overflow-wrap: anywhere } #code code { font: bold 14pt monospace }</style>
<h1>Set up this Outrider node</h1>
<ol>{{if .WiFi.SSID}}
<li id="wifi">{{qr .WiFi.QRText}}<b>Join the Wi-Fi</b><code>{{.WiFi.SSID}}</code><code>{{.WiFi.Password}}</code>
<p>If the phone reports limited or no internet, tap that notice and choose to stay connected. If the page does not open, turn mobile data off.{{end}}
<li id="address">{{qr .Open}}<b>Open the page and install the certificate</b>{{range .URLs}}<code>{{.}}</code>{{end}}
<p>Its SHA-256 fingerprint must be<code>{{.Fingerprint}}</code>
<li id="code">{{qr .Link}}<b>Scan or type the device code</b><code>{{.Code}}</code>
</ol>
`))

// qrImage draws text as a QR code, or nothing if it is empty.
func qrImage(text string) (template.HTML, error) {
	code, err := qr.Encode(text, qr.M)
	if err != nil || text == "" {
		return "", err
	}
	return template.HTML(`<img alt="QR code" src="data:image/png;base64,` + base64.StdEncoding.EncodeToString(code.PNG()) + `">`), nil
}

// WriteHTML writes the label for printing.
func (l Label) WriteHTML(w io.Writer) error {
	return labelPage.Execute(w, struct {
		Label
		WiFi hotspot.Hotspot
		Open string
	}{l, hotspot.Hotspot{SSID: l.wifi.SSID, Password: l.wifi.Password}, l.open})
}
