package coresync

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
)

const (
	serverPIDFile = "nats-server.pid"
	// withheldMark turns a permission in accounts.conf into a comment.
	withheldMark = "# withheld by the mailbox service: "
)

var errNoServerPID = errors.New("coresync: the server cannot be told to reload accounts.conf; start it in its directory with --pid " + serverPIDFile)

// serverAccounts withholds permissions in the accounts.conf of the server beside a mailbox
// service. Nodes publish straight into the streams, so only the server can stop them.
type serverAccounts struct {
	keyDir
	loaded string // the content that the server was last told to load
}

// restrict withholds each node's forbidden subjects, and gives back all others. It reads the
// file each time, because the operator may have replaced it.
func (a *serverAccounts) restrict(forbidden func(node string) []string) error {
	raw, err := os.ReadFile(a.path("accounts.conf"))
	if err != nil {
		return fmt.Errorf("coresync: %w", err)
	}
	if strings.Count(string(raw), "{") != strings.Count(string(raw), "}") { // it may be half copied
		return errors.New("coresync: accounts.conf is incomplete; copy it to the server again")
	}
	conf := withhold(shareHealth(string(raw)), forbidden)
	if conf != string(raw) {
		a.loaded = ""
		if err := a.write("accounts.conf", []byte(conf), 0o600); err != nil {
			return err
		}
	}
	if conf == a.loaded {
		return nil
	}
	pid, ok := runningServer(a.path(serverPIDFile), "nats-server.conf")
	if !ok {
		return errNoServerPID
	}
	if err := syscall.Kill(pid, syscall.SIGHUP); err != nil {
		return fmt.Errorf("coresync: reload the server: %w", err)
	}
	a.loaded = conf
	return nil
}

// withhold marks exactly the forbidden subjects in the output of accountsConf. A node must keep
// one subject, since an empty list would allow all.
func withhold(conf string, forbidden func(node string) []string) string {
	var out strings.Builder
	var subjects []string
	for line := range strings.Lines(conf) {
		line = strings.TrimPrefix(line, withheldMark)
		text := strings.TrimSpace(line)
		if node, ok := strings.CutPrefix(text, "nkey: "); ok {
			subjects = forbidden(node)
		}
		if slices.Contains(subjects, strings.Trim(text, `"`)) {
			out.WriteString(withheldMark)
		}
		out.WriteString(line)
	}
	return out.String()
}
