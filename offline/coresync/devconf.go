package coresync

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file writes the nats-server configuration of a development core, and the accounts file
// that production cores share. provisionconf.go gives the reasons for the server settings.

// serverConf returns the configuration of server i. The servers differ only in name, ports and paths.
func (d *Dev) serverConf(i int) string {
	var routes []string
	for _, p := range d.state.Route {
		routes = append(routes, fmt.Sprintf("    \"tls://127.0.0.1:%d\"", p))
	}
	tls := func(indent string) string {
		return fmt.Sprintf("tls {\n%[1]s  cert_file: %[2]q\n%[1]s  key_file: %[3]q\n%[1]s  ca_file: %[4]q\n%[1]s  verify: true\n%[1]s  timeout: 10\n%[1]s}",
			indent, d.path("server.crt"), d.path("server.key"), d.path("ca.crt"))
	}
	return fmt.Sprintf(`# Written by outrider core dev; changes are lost.
server_name: core-n%[1]d
listen: "127.0.0.1:%[2]d"
pid_file: %[3]q
max_payload: 1MB
ping_interval: "30s" # three of them end a connection on which no whole message came: 512 KiB at 6 kB/s
ping_max: 2
write_deadline: "2m"
%[4]s
jetstream {
  store_dir: %[5]q
  max_mem: 256MB
  max_file: 200GB
  domain: core
  sync_interval: always
}
cluster {
  name: core
  no_advertise: true
  listen: "127.0.0.1:%[6]d"
  routes: [
%[7]s
  ]
  %[8]s
}
system_account: SYS
include "accounts.conf"
`, i+1, d.state.Client[i], d.pidFile(i), tls(""), d.path(fmt.Sprintf("n%d", i+1)), d.state.Route[i], strings.Join(routes, "\n"), tls("  "))
}

func (d *Dev) pidFile(i int) string { return d.path(fmt.Sprintf("core-n%d.pid", i+1)) }

func (d *Dev) confFile(i int) string { return d.path(fmt.Sprintf("core-n%d.conf", i+1)) }

// accountsConf returns accounts.conf, which holds the permissions of the mailbox service and of
// each node. An nkey is the key with which NATS authenticates a client. The parameter service
// is the service's public nkey, nodes maps node names to public nkeys, and head becomes the
// file's opening comment.
func accountsConf(head, service string, nodes map[string]string) string {
	var users []string
	if service != "" {
		users = append(users, userConf("the desk", service, []string{">"}, []string{serviceSubject("*"), inboxPrefix(service) + ".>"}))
	}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		node := nodes[name]
		users = append(users, userConf(name, node, publishAllowed(node), []string{inboxPrefix(node) + ".>"}))
	}
	return "# " + strings.ReplaceAll(head, "\n", "\n# ") + "\naccounts {\n  SYS {\n  }\n  UNITS {\n    jetstream: enabled\n    users: [\n" +
		strings.Join(users, "\n") + "\n    ]\n  }\n}\n"
}

// publishAllowed returns the subjects on which a node may publish: bundles and purge records to
// any mailbox, file chunks under its own nkey, its own requests to the mailbox service, and the
// JetStream calls that read its own consumer.
func publishAllowed(node string) []string {
	c := consumerOf(node)
	return append(mailSubjects(), fileSubjects(node), serviceSubject(node),
		"$JS.API.CONSUMER.MSG.NEXT."+streamBox+"."+c, "$JS.API.CONSUMER.INFO."+streamBox+"."+c, "$JS.ACK."+streamBox+"."+c+".>")
}

func mailSubjects() []string { return []string{"or.b.*.*", "or.b.*.*.r.*", "or.b.*.*.p.*"} }

func fileSubjects(node string) string { return "or.f." + node + ".*.*" }

// userConf returns one user's entry in accounts.conf.
func userConf(name, nkey string, publish, subscribe []string) string {
	quoted := func(list []string) string {
		var out []string
		for _, s := range list {
			out = append(out, fmt.Sprintf("            %q", s))
		}
		return strings.Join(out, "\n")
	}
	return fmt.Sprintf(`      { # %s
        nkey: %s
        permissions: {
          publish: { allow: [
%s
          ] }
          subscribe: { allow: [
%s
          ] }
        }
      }`, name, nkey, quoted(publish), quoted(subscribe))
}

func (d *Dev) writeConf() error {
	for i := range devServers {
		if err := d.write(fmt.Sprintf("core-n%d.conf", i+1), []byte(d.serverConf(i)), 0o600); err != nil {
			return err
		}
	}
	return d.write("accounts.conf", []byte(accountsConf("Written by outrider core dev; changes are lost.", d.state.Desk, d.state.Nodes)), 0o600)
}
