// Package supplicant speaks the control protocol of wpa_supplicant 2.10 and later, and runs that
// program for one interface. Start with [Start] or [Dial]. Passwords pass only through the socket.
package supplicant

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"outrider/node/internal/base/sleep"
)

const (
	replyTimeout = 10 * time.Second
	startTimeout = 30 * time.Second
	startPoll    = 100 * time.Millisecond
	maxReply     = 4096
)

// A Conn controls the wpa_supplicant of one interface. After an error other than ErrRefused it must
// be closed, since a late reply would be taken for the next. It is not safe for concurrent use.
type Conn struct {
	socket  *net.UnixConn
	process *exec.Cmd // nil if somebody else has started it
}

// ErrRefused means that wpa_supplicant has answered a command with FAIL.
var ErrRefused = errors.New("wpa_supplicant refuses")

// Dial connects to a running wpa_supplicant, whose sockets are in dir.
func Dial(dir, iface string) (*Conn, error) {
	own := &net.UnixAddr{Net: "unixgram", Name: "@outrider-" + rand.Text()} // replies need an address
	socket, err := net.DialUnix("unixgram", own, &net.UnixAddr{Net: "unixgram", Name: filepath.Join(dir, iface)})
	if err != nil {
		return nil, fmt.Errorf("cannot reach wpa_supplicant: %w", err)
	}
	return &Conn{socket: socket}, nil
}

// Start runs wpa_supplicant for an interface, with its files in dir. It transmits nothing until
// it is told to scan or to join.
func Start(ctx context.Context, dir, iface string) (*Conn, error) {
	settings := filepath.Join(dir, iface+".conf")
	if err := os.WriteFile(settings, []byte("ctrl_interface="+dir+"\np2p_disabled=1\n"), 0o600); err != nil {
		return nil, err
	}
	process := exec.Command("wpa_supplicant", "-qq", "-D", "nl80211", "-i", iface, "-c", settings) // its output would name the networks around
	if err := process.Start(); err != nil {
		return nil, fmt.Errorf("%w; install the package wpasupplicant", err)
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for sleep.For(ctx, startPoll) {
		if c, err := Dial(dir, iface); err == nil {
			c.process = process
			return c, nil
		}
	}
	stop(process)
	return nil, fmt.Errorf("wpa_supplicant does not start on %s", iface)
}

func stop(process *exec.Cmd) {
	_ = process.Process.Signal(syscall.SIGTERM) // it may have ended already
	kill := time.AfterFunc(replyTimeout, func() { _ = process.Process.Kill() })
	defer kill.Stop()
	_ = process.Wait() // it ends by the signal
}

// Close ends the connection, and the process if Start has run it. It does nothing for nil.
func (c *Conn) Close() {
	if c == nil {
		return
	}
	c.socket.Close()
	if c.process != nil {
		stop(c.process)
	}
}

// Ask sends a command and returns the reply. Errors name only the command's first word.
func (c *Conn) Ask(command string) (string, error) {
	name, _, _ := strings.Cut(command, " ")
	_ = c.socket.SetDeadline(time.Now().Add(replyTimeout)) // cannot fail on an open socket
	reply := make([]byte, maxReply)
	n, err := c.socket.Write([]byte(command))
	if err == nil {
		n, err = c.socket.Read(reply)
	}
	if err != nil {
		return "", fmt.Errorf("wpa_supplicant does not answer %s: %w", name, err)
	}
	text := string(reply[:n])
	if strings.HasPrefix(text, "FAIL") || strings.HasPrefix(text, "UNKNOWN COMMAND") {
		return "", fmt.Errorf("%w %s", ErrRefused, name)
	}
	return text, nil
}

// Do sends commands until one fails.
func (c *Conn) Do(commands ...string) error {
	for _, command := range commands {
		if _, err := c.Ask(command); err != nil {
			return err
		}
	}
	return nil
}

// Leave disconnects and forgets all networks.
func (c *Conn) Leave() error { return c.Do("REMOVE_NETWORK all") }

// Use replaces all networks with one, and enables it with the command start. Each setting is a
// name, a space and a value, as in wpa_supplicant.conf(5).
func (c *Conn) Use(start string, settings ...string) error {
	if err := c.Leave(); err != nil {
		return err
	}
	id, err := c.Ask("ADD_NETWORK")
	if err != nil {
		return err
	}
	id = strings.TrimSpace(id)
	for _, setting := range settings {
		if err := c.Do("SET_NETWORK " + id + " " + setting); err != nil {
			return err
		}
	}
	return c.Do(start + " " + id)
}

// Associated reports whether the interface has joined its network and has its keys.
func (c *Conn) Associated() (bool, error) {
	status, err := c.Ask("STATUS")
	return fields(status)["wpa_state"] == "COMPLETED", err
}

// Announce replaces the vendor-specific elements of an access point's beacons and probe responses.
func (c *Conn) Announce(elements []byte) error {
	return c.Do(fmt.Sprintf("SET ap_vendor_elements %x", elements), "UPDATE_BEACON")
}

func fields(reply string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(reply) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
		values[key] = value
	}
	return values
}
