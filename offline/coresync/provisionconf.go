package coresync

import (
	"fmt"
	"net"
	"strings"
)

// serverConf returns the nats-server.conf of production server i. Its paths are relative to the
// server's directory.
func (p *Provisioned) serverConf(i int) string {
	s := p.state.Servers[i]
	conf := fmt.Sprintf(`# A server of an Outrider core, written by "outrider core provision".
# Start it in this directory: nats-server -c nats-server.conf
# It must be nats-server 2.14 or later: the core service resets consumers, which
# older ones cannot.

server_name: %q
listen: %q

# The mailbox service makes the server reload accounts.conf, for revocations and quotas.
pid_file: %q

# Who connects must show a certificate of this core, and prove an nkey that
# accounts.conf names.
tls {
  cert_file: "server.crt"
  key_file: "server.key"
  ca_file: "ca.crt"
  verify: true
  timeout: 10 # s: a handshake takes its time on a satellite
}

# The largest message is a chunk of a file: 525 kB.
max_payload: 1MB

# Only whole messages are signs of life, and one takes minutes on a slow link.
# With less than these, such a connection ends before anything has arrived.
ping_interval: "30s"
ping_max: 2
write_deadline: "2m"

jetstream {
  store_dir: "data"
  domain: core
  max_mem: 256MB
  # What the core service may fill, and a tenth for the servers' own records. Each
  # server keeps everything.
  max_file: %dGB
  # What a node was told is stored survives a power cut. By itself the server
  # writes to the disk every 2 minutes and would lose that much.
  sync_interval: always
}

system_account: SYS
include "accounts.conf"
`, s.Name, listenOn(s.Host, s.Port), serverPIDFile, (p.state.BoxGB+p.state.FilesGB)*11/10+1)
	if len(p.state.Servers) == 1 {
		return conf
	}
	var routes []string
	for _, other := range p.state.Servers {
		routes = append(routes, fmt.Sprintf("    \"tls://%s\"", net.JoinHostPort(other.Host, fmt.Sprint(other.Port+clusterPortOffset))))
	}
	return conf + fmt.Sprintf(`
# The servers among themselves. This port is for them alone. It has a CA of its
# own, so that no node's certificate opens it: who is in here may do anything.
cluster {
  name: core
  # Nodes know the servers by their settings: do not advertise them over slow links.
  no_advertise: true
  listen: %q
  routes: [
%s
  ]
  tls {
    cert_file: "cluster.crt"
    key_file: "cluster.key"
    ca_file: "cluster-ca.crt"
    verify: true
    timeout: 10
  }
}
`, listenOn(s.Host, s.Port+clusterPortOffset), strings.Join(routes, "\n"))
}

// listenOn returns the listen address of a server that is reached at host: all interfaces,
// unless host is a loopback address, as when a core is tried on one machine.
func listenOn(host string, port int) string {
	if ip := net.ParseIP(host); ip == nil || !ip.IsLoopback() {
		host = "0.0.0.0"
		if ip != nil && ip.To4() == nil {
			host = "::"
		}
	}
	return net.JoinHostPort(host, fmt.Sprint(port))
}

// accountsHead is the opening comment of a production core's accounts.conf.
const accountsHead = `Who may do what, written by "outrider core provision". The same file is on all
servers. After a change: systemctl reload outrider-core, or nats-server --signal reload.
A node may put mail into any mailbox, and read those that the core service gives it. No
wildcards, no streams, no other node's files.`

// readme returns README.txt, the operator's installation instructions.
func (p *Provisioned) readme() string {
	var b strings.Builder
	b.WriteString("An Outrider core\n\n")
	for i, step := range p.Next() {
		fmt.Fprintf(&b, "%d. %s\n", i+1, step)
	}
	b.WriteString("\nKeep the directory home: it has the keys of both CAs, and a backup key for a server to come.\n" +
		"Nobody needs them on a server or a node.\n\nAnother node: outrider core provision add NAME --dir THIS-DIRECTORY\n")
	return b.String()
}
