package browser

import (
	"fmt"
	"net/url"
)

// Visit loads a URL without waiting for the app. If the browser does not load it, refused is
// its error code, such as net::ERR_CERT_AUTHORITY_INVALID. From then on, a request to another
// origin is recorded as a problem.
func (p *Page) Visit(address string) (refused string, err error) {
	u, err := url.Parse(address)
	if err != nil {
		return "", fmt.Errorf("browser: visit: %w", err)
	}
	p.mu.Lock()
	p.origin = u.Scheme + "://" + u.Host
	p.mu.Unlock()
	if refused, err = p.navigate(address); err != nil {
		return "", fmt.Errorf("browser: visit %s: %w", address, err)
	}
	return refused, nil
}

// Show loads a URL and waits for a JavaScript condition, which the error names as what. It
// fails if the browser refuses the URL, as for a bad certificate.
func (p *Page) Show(address, what, condition string) error {
	refused, err := p.Visit(address)
	// Chromium aborts its loads when the machine gains or loses an IP address.
	for again := 0; again < 5 && refused == "net::ERR_NETWORK_CHANGED"; again++ {
		refused, err = p.Visit(address)
	}
	if err != nil {
		return err
	}
	if refused != "" {
		return fmt.Errorf("browser: %s was not loaded: %s", address, refused)
	}
	return p.Wait(what, condition)
}
