package coresync

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// healthSubject asks every server of the core for its health.
	healthSubject = "$SYS.REQ.SERVER.PING.HEALTHZ"
	// healthWait is how long answers are awaited while a server is down.
	healthWait = 2 * time.Second
)

// shareHealth lets the mailbox service use healthSubject, and nothing else of the system account.
// It edits the output of accountsConf, so that cores of earlier releases get it too. No node may
// publish on that subject.
var shareHealth = strings.NewReplacer("  SYS {\n  }\n  UNITS {\n", `  SYS {
    exports: [{ service: "`+healthSubject+`", response_type: stream, response_threshold: "5s", accounts: [UNITS] }]
  }
  UNITS {
    imports: [{ service: { account: SYS, subject: "`+healthSubject+`" } }]
`).Replace

// serverHealth says whether a disk error has stopped a server's storage. JetStream then drops
// writes without an answer until the server is restarted, even if the disk works again.
type serverHealth struct {
	name      string
	fault     string // the server's description, or "" if its storage works
	mailFails bool   // the fault concerns the stream BOX
}

// askHealth returns the health of the servers that answer, of which it expects count.
func askHealth(ctx context.Context, nc *nats.Conn, count int) (servers []serverHealth) {
	ctx, cancel := context.WithTimeout(ctx, healthWait)
	defer cancel()
	sub, err := nc.SubscribeSync(nc.NewInbox())
	if err != nil {
		return nil
	}
	defer func() { _ = sub.Unsubscribe() }()
	if nc.PublishRequest(healthSubject, sub.Subject, []byte(`{"details":true}`)) != nil {
		return nil
	}
	for range count {
		m, err := sub.NextMsgWithContext(ctx)
		if err != nil {
			break
		}
		servers = append(servers, parseHealth(m.Data))
	}
	return servers
}

// parseHealth reads a server's answer. Elections and lagging replicas are no faults, since they
// pass without a restart.
func parseHealth(raw []byte) (h serverHealth) {
	var reply struct {
		Server struct{ Name string }
		Data   struct {
			Errors []struct{ Stream, Consumer, Error string }
		}
	}
	if json.Unmarshal(raw, &reply) != nil {
		return h
	}
	h.name = reply.Server.Name
	for _, e := range reply.Data.Errors {
		switchedOff := strings.Contains(e.Error, "JetStream not enabled") // as a clustered server does on a full disk
		if !switchedOff && !strings.Contains(e.Error, "write error") {
			continue
		}
		h.fault = e.Error
		includesMail := e.Stream == "" || e.Stream == streamBox
		if includesMail && e.Consumer == "" {
			h.mailFails = true
		}
	}
	return h
}

// mailFails reports whether disk errors leave too few of the servers to store mail.
func mailFails(servers []serverHealth, replicas int) bool {
	working := 0
	for _, s := range servers {
		if !s.mailFails {
			working++
		}
	}
	return working < len(servers) && working <= replicas/2
}
