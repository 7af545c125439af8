package doctor

import "context"

// checkCalls checks the settings that calls depend on. Browsers allow the microphone only on a
// secure page, and the media address must be reachable from wherever the web app is. checkPorts
// checks that the port is free.
func checkCalls(_ context.Context, e Env) (out []Finding) {
	if !e.Config.Calls.Enabled || len(e.Mistakes) > 0 {
		return nil
	}
	tlsAddr := ""
	for _, l := range e.Config.Page.Listeners() {
		if l.TLS {
			tlsAddr = l.Addr.String()
			break
		}
	}
	calls := e.Config.CallsAddr()
	switch {
	case tlsAddr != "" && calls.Addr().IsLoopback():
		out = append(out, found("calls-unheard", "page", tlsAddr, "calls", calls.String(), "file", e.File))
	case tlsAddr == "" && len(e.Config.Page.AllowedHosts) > 0:
		out = append(out, found("calls-page-unprotected", "names", join(e.Config.Page.AllowedHosts)))
	}
	return out
}
