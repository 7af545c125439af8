// Package hostwifi is the node's side of the Wi-Fi service, which runs as root and is implemented in
// node/outrider/internal/wifi. Requests go through the host helper, and the service's state is read
// from a file. Start with [NewClient].
package hostwifi

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/admin/hosthelper"
	"outrider/node/internal/base/sleep"
)

// The service's folder, which lies beside the helper's socket, and its file with a Status.
const (
	RunDir     = "outrider-wifi"
	StatusFile = "status"
)

const (
	// checkEvery is how soon a new network secret, or a restart of the service, is noticed.
	checkEvery = 3 * time.Second
	// retryAfter is the pause after a failure, since each attempt starts a process.
	retryAfter = 30 * time.Second
	// ordersTimeout allows for a service that is in the middle of starting the hotspot.
	ordersTimeout = 30 * time.Second
)

// A Request goes to the service. The zero value only asks for its Status.
type Request struct {
	Orders *Orders `json:"orders,omitempty"`

	Change *wire.NodeWiFiChange `json:"change,omitempty"`
	Trial  bool                 `json:"trial,omitempty"` // the change is undone unless Keep follows in time
	Keep   bool                 `json:"keep,omitempty"`
	Undo   bool                 `json:"undo,omitempty"`

	Stopped bool `json:"stopped,omitempty"` // the node has stopped, and relays nothing: end its links
	Erased  bool `json:"erased,omitempty"`  // also forget the joined Wi-Fi network
	Removed bool `json:"removed,omitempty"` // the service is about to go: leave a hotspot that runs without it
}

// Orders replace what the service knows of the running node.
type Orders struct {
	ID       string         `json:"id"`
	Keys     [][]byte       `json:"keys"` // identity.NetworkSecret.WiFiKey, newest first; none while the node is locked
	Silences []wire.Silence `json:"silences"`
}

// A Status is the service's state. It holds no secret.
type Status struct {
	wire.NodeWiFi
	Orders string `json:"orders,omitempty"` // the ID of those in force
}

// A Client keeps the service informed. It is safe for concurrent use.
type Client struct {
	helper  hosthelper.Socket
	secrets func() []identity.NetworkSecret
	log     *slog.Logger

	mu   sync.Mutex // held while orders are sent, so that the newest arrive last
	sent Orders
}

// NewClient returns a client. secrets returns the network secrets, newest first.
func NewClient(helper hosthelper.Socket, secrets func() []identity.NetworkSecret, log *slog.Logger) *Client {
	return &Client{helper: helper, secrets: secrets, log: log}
}

func (c *Client) status() (s Status, running bool) {
	if !c.helper.Available() {
		return s, false
	}
	raw, err := os.ReadFile(filepath.Join(filepath.Dir(string(c.helper)), RunDir, StatusFile))
	return s, err == nil && json.Unmarshal(raw, &s) == nil
}

// State returns nil unless the service runs.
func (c *Client) State() *wire.NodeWiFi {
	if s, running := c.status(); running {
		return &s.NodeWiFi
	}
	return nil
}

// Ask returns once the service has carried a request out.
func (c *Client) Ask(ctx context.Context, r Request) error { return c.helper.WiFi(ctx, r, new(Status)) }

// Tell returns once the service keeps the given silences.
func (c *Client) Tell(silences []wire.Silence) error {
	if _, running := c.status(); running {
		return c.send(context.Background(), func() []wire.Silence { return silences })
	}
	if slices.ContainsFunc(silences, func(s wire.Silence) bool { return s.WiFiOff }) {
		return errors.New("only the service outrider-wifi of the Debian package can switch it off")
	}
	return nil
}

func (c *Client) send(ctx context.Context, silences func() []wire.Silence) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, ordersTimeout)
	defer cancel()
	orders := Orders{ID: rand.Text(), Keys: c.keys(), Silences: silences()}
	c.sent = orders
	return c.Ask(ctx, Request{Orders: &orders})
}

func (c *Client) keys() (keys [][]byte) {
	for _, secret := range c.secrets() {
		key := secret.WiFiKey()
		keys = append(keys, key[:])
	}
	return keys
}

// isCurrent reports whether the service has the orders that it should.
func (c *Client) isCurrent(s Status) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return s.Orders != "" && s.Orders == c.sent.ID && slices.EqualFunc(c.keys(), c.sent.Keys, slices.Equal)
}

// Run sends the orders whenever the service lacks them, until ctx ends.
func (c *Client) Run(ctx context.Context, silences func() []wire.Silence) error {
	if c.helper == "" {
		return nil
	}
	for pause := time.Duration(0); sleep.For(ctx, pause); {
		pause = checkEvery
		if s, running := c.status(); !running || c.isCurrent(s) {
			continue
		}
		if err := c.send(ctx, silences); err != nil && ctx.Err() == nil {
			c.log.Warn("cannot pass the network's keys and radio silence to the Wi-Fi service", "err", err)
			pause = retryAfter
		}
	}
	return nil
}
