package page

import (
	"context"
	"fmt"
	"net"

	"outrider/mesh/egress"
	"outrider/node/api/listen"
)

// Listen opens the listeners in the settings: plain HTTP on loopback, and only TLS elsewhere.
// It also returns their IP addresses, which browsers may name as the host of a request. On
// error it returns the listeners opened so far.
func (p *Page) Listen() (open []listen.Page, hosts []string, err error) {
	for _, at := range p.cfg.Page.Listeners() {
		l, err := egress.Listen(context.Background(), net.ListenConfig{}, at.Addr.String())
		if err != nil {
			return open, hosts, fmt.Errorf("node: up: page: %w", err)
		}
		one := listen.Page{Listener: l}
		if at.TLS {
			one.TLS = p.TLS(first)
		}
		open = append(open, one)
		hosts = append(hosts, at.Addr.Addr().String())
	}
	return open, hosts, nil
}

// URLs returns the web app's URL for each open listener.
func URLs(open []listen.Page) (out []string) {
	for _, p := range open {
		scheme := "http"
		if p.TLS != nil {
			scheme = "https"
		}
		out = append(out, scheme+"://"+p.Listener.Addr().String()+"/")
	}
	return out
}
