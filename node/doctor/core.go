package doctor

import (
	"context"
	"strconv"
	"strings"
	"time"

	"outrider/node/api/wire"
	"outrider/node/uplink"
	"outrider/offline/coresync"
)

// coreSkewMax is the largest difference between the clock of the core (the optional relay
// servers) and this node's clock that is not reported. The core expires stored messages by its
// own clock alone, so skew confuses people but does not affect delivery.
const coreSkewMax = 5 * time.Minute

// checkCore checks the connection to the core, if one is configured: whether the credentials
// load, and the state that the running node reports. If this node reaches the core through a
// gateway (another node that is connected to the core), checkCore checks that gateway instead.
func checkCore(_ context.Context, e Env) (out []Finding) {
	if g := e.Running.Core.Gateway; g != nil {
		return checkGateway(*g)
	}
	c := e.Config.Core
	if len(c.Servers) == 0 || len(e.Mistakes) > 0 || e.Folder.State != Good {
		return nil
	}
	_, err := coresync.New(uplink.Edge(c, e.Dir), nil)
	if err != nil {
		return []Finding{found("core-credentials", "why", coreErrorText(err.Error()))}
	}
	r := e.Running.Core
	if !r.Told {
		return nil
	}
	if r.Full {
		out = append(out, found("core-full"))
	}
	if r.Up {
		if r.Skew.Abs() > coreSkewMax {
			out = append(out, found("core-clock", "skew", r.Skew.Abs().Round(time.Second).String()))
		}
		return out
	}
	switch r.Code {
	case "pin":
		return append(out, found("core-pin", "why", coreErrorText(r.Error)))
	case "credentials":
		return append(out, found("core-credentials", "why", coreErrorText(r.Error)))
	case "refused":
		return append(out, found("core-refused", "why", coreErrorText(r.Error)))
	case "service":
		return append(out, found("core-service", "why", coreErrorText(r.Error)))
	case "opsec":
		return append(out, found("core-opsec"))
	}
	since := "the node's first start"
	if !r.Since.IsZero() {
		since = r.Since.UTC().Format("2006-01-02 15:04 UTC")
	}
	return append(out, found("core-unreachable", "since", since, "why", coreErrorText(r.Error), "servers", strings.Join(c.Servers, ", ")))
}

// checkGateway reports a gateway that is silent or cannot use the core. It names the gateway by
// ID, because findings go into support reports.
func checkGateway(g wire.Gateway) []Finding {
	const layout = "2006-01-02 15:04 UTC"
	node, synced := g.Node[:min(len(g.Node), 8)], "never"
	if !g.Synced.IsZero() {
		synced = g.Synced.UTC().Format(layout)
	}
	switch {
	case g.Silent:
		return []Finding{found("core-gateway", "node", node, "why", "has not been heard since "+g.Heard.UTC().Format(layout), "synced", synced, "waiting", strconv.Itoa(g.Waiting))}
	case g.ServiceFails:
		return []Finding{found("core-service", "why", "the gateway "+node+" reaches the core, but its mailbox service fails")}
	case !g.Up:
		return []Finding{found("core-gateway", "node", node, "why", "cannot reach the core", "synced", synced, "waiting", strconv.Itoa(g.Waiting))}
	}
	return nil
}

// coreErrorText strips the package prefix from a core error. An empty error means that no
// connection has been tried yet.
func coreErrorText(s string) string {
	s = strings.TrimPrefix(s, "coresync: ")
	if s == "" {
		return "it was not tried yet"
	}
	return s
}
