package config

import (
	"encoding/base64"
	"net"
	"strconv"
	"strings"

	"outrider/mesh/bundle"
	"outrider/offline/coresync/way"
)

// Limits of the table [core].
const (
	coreServersMax = 8
	corePinsMax    = 4
	corePathMax    = 1024
)

// core validates the [core] table, which configures the connection to the core servers. It
// opens no files.
func (v *validator) core(c Core) {
	v.count("core.servers", len(c.Servers), 0, coreServersMax)
	for _, s := range c.Servers {
		if !validServer(s) {
			v.fail("core.servers", "for example \"core.example.org:4222\"", "%q is not a name or address with a port", shorten(s))
		}
	}
	v.count("core.pins", len(c.Pins), 0, corePinsMax)
	for _, s := range c.Pins {
		if raw, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(s, "sha256/")); err != nil || len(raw) != 32 {
			v.fail("core.pins", "the SHA-256 of a public key in base64, 44 characters", "%q is no pin", shorten(s))
		}
	}
	v.count("core.via", len(c.Via), 0, way.Most)
	for i, entry := range c.Via {
		if _, err := way.Parse(entry); err != nil {
			v.fail("core.via", err.Error(), "entry %d is not a valid route", i+1)
		}
	}
	for _, f := range [][2]string{{"core.seed_file", c.SeedFile}, {"core.cert_file", c.CertFile}, {"core.key_file", c.KeyFile}, {"core.ca_file", c.CAFile}} {
		if len(f[1]) > corePathMax || strings.ContainsRune(f[1], 0) {
			v.fail(f[0], "a path", "%q is no path", shorten(f[1]))
		}
	}
	v.within("core.daily_mb", c.DailyMB, 0, 1_000_000)
	if _, err := bundle.ParsePrecedence(c.MinPrecedence); err != nil && c.MinPrecedence != "" {
		v.fail("core.min_precedence", "use routine, priority, immediate or flash", "%q is not a precedence", shorten(c.MinPrecedence))
	}
	if len(c.Servers) == 0 {
		return
	}
	if c.SeedFile == "" {
		v.fail("core.seed_file", "the file that whoever runs the core has made for this node", "the core has to know this node")
	}
	if (c.CertFile == "") != (c.KeyFile == "") {
		v.fail("core.key_file", "set both cert_file and key_file, or none", "a certificate and its key belong together")
	}
	if c.CAFile == "" && len(c.Pins) == 0 {
		v.fail("core.pins", "set pins, ca_file or both", "nothing says which server is the core")
	}
}

// Ways returns the routes to the core, such as proxies, that Via lists. Invalid entries are skipped.
func (c Core) Ways() (out []way.Way) {
	for _, entry := range c.Via {
		if w, err := way.Parse(entry); err == nil {
			out = append(out, w)
		}
	}
	return out
}

// validServer reports whether s is host:port. Host names are allowed, because a network that
// reaches the core also has DNS.
func validServer(s string) bool {
	host, port, err := net.SplitHostPort(strings.TrimPrefix(s, "tls://"))
	if err != nil || !validHost(host) {
		return false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}
