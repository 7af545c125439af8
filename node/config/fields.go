package config

import (
	"fmt"
	"reflect"
	"strings"
)

// A Field documents one setting. From this table come the sample file, the
// text of `outrider config show` and the hint for a misspelt key.
type Field struct {
	Key  string // dotted, as in the file
	Unit string // what the value counts or is made of
	Doc  string // what it does, for the operator; one to three short lines
}

// Fields is every setting in the order of the sample file.
var Fields = []Field{
	{"profile", "lan, wifi or radio",
		"The slowest kind of link between this node and others. It sets gossip and link\n" +
			"timing: lan for cable, wifi from 200 kb/s, radio below that."},
	{"memory_limit_mb", "MiB, 0 or 32 to 1048576",
		"Memory the Go runtime tries to stay below. 0 leaves it without a limit.\n" +
			"128 suits a machine of 512 MB."},

	{"gossip.listen", "address:port",
		"Listen address for neighbour discovery, udp and tcp. Without a port: 7410."},
	{"gossip.seeds", "list of address[:port], at most 16",
		"Gossip addresses of nodes to try besides those in join links and those of every\n" +
			"node ever met: for nodes behind a router whose addresses have all changed."},
	{"gossip.announce", "true or false",
		"Announce this node on the LAN periodically, and listen for others that do\n" +
			"so, 7410/udp: nodes of one network find each other without an address. To others\n" +
			"it looks like random data. Never with profile radio."},

	{"mesh.listen", "list of address:port, 1 to 4",
		"Listen address for bundles from other nodes, tcp and udp. Without a port: 7411.\n" +
			"Add \"[::]:7411\" for IPv6."},
	{"mesh.advertise", "list of address[:port], at most 3",
		"Addresses others should use to reach this node, best first; they go into\n" +
			"join links. Empty: those of the interfaces that are up."},
	{"mesh.broadcast", "auto, on or off",
		"Send messages once to all who share a radio channel, 7414/udp. auto: on each\n" +
			"interface that is measured below 1.5 Mb/s. on: on all interfaces. off: unicast\n" +
			"links only, and nothing is measured."},

	{"page.listen", "list of address[:port], at most 4",
		"Where the web app is served. On loopback plain HTTP, port 7480; on any\n" +
			"other address TLS only, port 7443. An empty list turns the web app off."},
	{"page.allowed_hosts", "list of host names, at most 16",
		"Names a browser may use for this node beside its addresses and localhost.\n" +
			"Requests for any other name are refused."},
	{"page.name", "one label of letters, digits and -",
		"The web app's name on the LAN, to which .local is added. Empty: outrider- and\n" +
			"the first characters of the node's identifier."},
	{"page.mdns", "true or false",
		"Answer on the LAN to that name (multicast DNS, 5353/udp), and to no other.\n" +
			"Only with profile lan, and where the web app is served beyond loopback."},
	{"page.ca", "true or false",
		"Hand out the web app's CA certificate all the time, in plain HTTP. It can be\n" +
			"done for some minutes instead: outrider web --ca-for 15m."},
	{"page.ca_port", "port, 0 to 65535",
		"Where that is done, on the addresses where the web app is served with TLS."},
	{"page.lock_after", "time such as 30m or 8h, 1m to 168h; 0 is never",
		"Lock the web app after this long without input: its user logs in again, and\n" +
			"finds what was typed. Programs and the outrider command are not locked."},

	{"store.limit_mb", "MB, 16 to 1000000",
		"Space on the disk, about, for messages carried and kept: they may fill half of\n" +
			"it, the other half is for their index and for what was deleted and not yet\n" +
			"cleared away. When it is full the neighbour with the largest share loses\n" +
			"first; the node's own messages are never evicted."},
	{"store.files_limit_mb", "MB, 0 to 100000000",
		"Space for file chunks, own and relayed; relayed ones are accepted until\n" +
			"half of it is used. 0 carries none."},
	{"store.reserve_percent", "percent, 0 to 90",
		"Share of the message store that is reserved for this node's own users: what\n" +
			"is only carried never fills it."},
	{"store.free_floor_mb", "MB, 0 to 1000000",
		"Disk space that is always left free: below it new messages are refused."},

	{"atak.enabled", "true or false",
		"Whether ATAK, WinTAK and iTAK can use this node as their TAK server. Each\n" +
			"client is enrolled first: in the web app, or by outrider atak enroll.\n" +
			"While this is not set, a member can turn it on in the web app."},
	{"atak.listen", "address[:port]",
		"Where TAK clients connect, TLS. Without a port: TAK's own."},
	{"atak.listen_https", "address[:port]",
		"Where TAK clients download and upload files, TLS. Without a port: TAK's own."},
	{"atak.listen_enroll", "address[:port], or empty",
		"Where TAK clients get a certificate for a one-time password, TLS; open only\n" +
			"while one is valid. Empty: where they connect, at TAK's own port."},
	{"atak.share_with", "list of names or ids, at most 64; \"*\" is everybody",
		"Who gets the positions of this node's TAK clients, end-to-end encrypted.\n" +
			"group:TITLE sends them once to a group or room. An empty list shares none."},
	{"atak.interval_s", "seconds, 1 to 3600",
		"Minimum time between two positions of one user. Only the newest is sent."},
	{"atak.tls12", "true or false",
		"Accept TLS 1.2 from old clients too. It shows their certificates to whoever\n" +
			"listens; with one of them and this node's disk that user's messages can be read."},
	{"atak.feeds", "list of WAY://WHERE?name=NAME&group=TITLE, at most 16",
		"Sources of many tracks (tls, tcp, udp), a LAN's multicast, or a TAK server to\n" +
			"join, each for one group. See outrider help feeds."},

	{"calls.enabled", "true or false",
		"Whether users of this node can call each other. The port is open while\n" +
			"somebody is in a call, and shut otherwise."},
	{"calls.listen", "address[:port], or empty",
		"Listen address for the encrypted media of calls, udp and tcp. Without a\n" +
			"port: 7420. Empty: where the web app is served. On loopback the other addresses\n" +
			"of this machine take calls too, but only its own."},
	{"calls.force_tcp", "true or false",
		"Leave udp out, for networks that drop it. Calls then stutter where packets\n" +
			"are lost."},
	{"calls.cameras", "true or false",
		"Take video from cameras and drones by WHIP, for the web app and WHEP. It is\n" +
			"not end-to-end encrypted: this node can see it. See \"outrider help cameras\"."},
	{"calls.rtsp", "address[:port], or empty",
		"Listen address for cameras and players that use RTSP, such as ATAK. It needs\n" +
			"calls.cameras. RTSP is not encrypted. Without a port: 8554. Empty: off."},
	{"calls.rtsp_kbps", "100 to 1000000",
		"Limit for all RTSP streams together, in and out, in kb/s. Keep it below half\n" +
			"of what the network carries, to leave room for messages."},

	{"position.source", "gpsd://address[:port], a path, or empty",
		"The node's receiver: gpsd (port 2947), or a serial device that speaks NMEA 0183\n" +
			"such as /dev/ttyACM0. Its position is sent only when a user shares it."},

	{"core.servers", "list of name-or-address:port, at most 8",
		"The core's servers, which relay messages to remote sites while a backhaul is\n" +
			"up. An empty list turns it off. See outrider core --help."},
	{"core.seed_file", "path",
		"This node's nkey at the core, from whoever runs it; readable by the node alone.\n" +
			"This and the paths below may be relative to the data directory."},
	{"core.cert_file", "path, or empty",
		"Certificate that this node shows to the core's servers."},
	{"core.key_file", "path, or empty",
		"The certificate's key."},
	{"core.ca_file", "path, or empty",
		"CA that has signed the servers' certificates. Without one the pins decide alone."},
	{"core.pins", "list of SHA-256 in base64, at most 4",
		"Public keys that the servers may show, the current and the backup. With any\n" +
			"other key nothing is sent, whoever has signed its certificate."},
	{"core.via", "list of direct, socks5://address:port or http://address:port, at most 4",
		"Routes to the core, tried in this order; an empty list is direct. After a\n" +
			"proxy and a space, name its login file if it has one. See \"outrider help core\"."},
	{"core.daily_mb", "MB, 0 to 1000000",
		"Budget of a metered link for each day in UTC, both directions together; 0 is\n" +
			"no limit. Once it is spent, only FLASH, keys, revocations and policies cross."},
	{"core.min_precedence", "routine, priority, immediate or flash",
		"Messages and files of a lower precedence do not cross the link to the core."},

	{"log.level", "debug, info, warn or error",
		"The lowest level that is logged."},
	{"log.format", "text or json",
		"The format of log lines on standard error."},
	{"log.events", "off, activity, addresses or messaging",
		"What the event log holds: logins and administration; also IP addresses;\n" +
			"also clients and the recipients of messages. Never contents. Lowering\n" +
			"it removes the details that were logged before."},
	{"log.user_ids", "true or false",
		"Whether the event log says which user acted."},
	{"log.usage", "off, local or report",
		"Usage statistics: none; counted on this node; also added to its reports\n" +
			"to admins, which all nodes can read. They never leave the network."},

	{"federation.listen", "address[:port], or empty",
		"Listen address of the federation gateway. The port is open only while\n" +
			"an agreement names this node. Empty: outgoing connections only."},

	{"metrics.listen", "loopback address[:port], or empty",
		"Listen address for Prometheus metrics, at /metrics; \"127.0.0.1\" uses\n" +
			"port 7490. Empty: nowhere. Everybody on this machine can read them."},
}

// leaf finds a field's value in c by its key.
func leaf(c *Config, key string) (reflect.Value, bool) {
	v := reflect.ValueOf(c).Elem()
	for _, part := range strings.Split(key, ".") {
		if v.Kind() != reflect.Struct { // the key goes on below a setting
			return reflect.Value{}, false
		}
		found := false
		for i := range v.NumField() {
			if v.Type().Field(i).Tag.Get("toml") == part {
				v, found = v.Field(i), true
				break
			}
		}
		if !found {
			return reflect.Value{}, false
		}
	}
	return v, true
}

// Value returns the text of one setting as it would stand in the file.
func (c Config) Value(key string) string {
	v, ok := leaf(&c, key)
	if !ok {
		return ""
	}
	return literal(v)
}

func literal(v reflect.Value) string {
	switch v.Kind() {
	case reflect.String:
		return quote(v.String())
	case reflect.Slice:
		parts := make([]string, v.Len())
		for i := range parts {
			parts[i] = literal(v.Index(i))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	default:
		return fmt.Sprint(v.Interface())
	}
}

// quote writes a TOML basic string (TOML 1.0, "String").
func quote(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r < 0x20 || r == 0x7f:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('"')
	return b.String()
}

// Text writes c as a file that Parse reads back to the same value. With
// comment, every setting is explained; settings that have their default are
// then written behind a '#', so that a later version's default can reach them.
func (c Config) Text(comment bool) string {
	var b strings.Builder
	def, section := Default(), ""
	if comment {
		b.WriteString("# Settings of this Outrider node. Every line that is commented out shows the\n" +
			"# default. `outrider config check` finds mistakes without starting the node.\n")
	}
	for _, f := range Fields {
		sec, name := "", f.Key
		if i := strings.IndexByte(f.Key, '.'); i >= 0 {
			sec, name = f.Key[:i], f.Key[i+1:]
		}
		if sec != section {
			fmt.Fprintf(&b, "\n[%s]\n", sec)
			section = sec
		}
		value, mark := c.Value(f.Key), ""
		if comment {
			b.WriteString("\n")
			for _, line := range strings.Split(f.Doc, "\n") {
				fmt.Fprintf(&b, "# %s\n", line)
			}
			fmt.Fprintf(&b, "# Unit: %s. Default: %s\n", f.Unit, def.Value(f.Key))
			if value == def.Value(f.Key) {
				mark = "# "
			}
		}
		fmt.Fprintf(&b, "%s%s = %s\n", mark, name, value)
	}
	return b.String()
}

// Sample is the documented file with nothing but defaults: what
// node/dist/outrider.toml holds and `outrider config show --defaults` prints.
func Sample() string { return Default().Text(true) }
