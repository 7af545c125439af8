package page

import (
	"context"
	"fmt"
	"net"

	"outrider/mesh/egress"
	"outrider/node/api/listen"
)

// Listen listens where the settings say: on loopback in plain HTTP, elsewhere with
// TLS only. Hosts are the addresses that browsers may ask for. With an error it
// returns what is open so far.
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
		open, hosts = append(open, one), append(hosts, at.Addr.Addr().String())
	}
	return open, hosts, nil
}

// URLs are where open listeners serve the page.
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
