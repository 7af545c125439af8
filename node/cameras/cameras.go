// Package cameras controls which cameras may stream to the node and who may watch. Streams are not
// end-to-end encrypted: a camera has no network keys, so the node could decode them. They are
// neither stored nor forwarded to other nodes.
//
// Start with [New]. [Cameras.Add] registers a camera and returns its tokens. Machines connect with
// a token through [Cameras.Connect], and logged-in users watch through [Cameras.Show].
package cameras

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"outrider/media"
	"outrider/media/rtc"
	"outrider/mesh/identity"
	"outrider/mesh/lazyregexp"
	"outrider/node/api/wire"
	"outrider/store/keep"
)

// FileName is the name of the camera list in the data directory.
const FileName = "cameras"

// MaxCameras is the most cameras that a node can have.
const MaxCameras = 32

// Errors that callers can test for.
var (
	ErrOff      = errors.New("cameras are off on this node")
	ErrName     = errors.New("a camera's name has 1 to 32 of a-z, 0-9 and -, and begins with a letter or digit")
	ErrExists   = errors.New("a camera has that name already")
	ErrTooMany  = fmt.Errorf("a node has %d cameras at most: remove one", MaxCameras)
	ErrNotFound = errors.New("there is no such camera or connection")
	ErrGuest    = errors.New("guests are not allowed to watch cameras")
	ErrToken    = errors.New("the token is not valid for this camera")
)

var validName = lazyregexp.New(`^[a-z0-9][a-z0-9-]{0,31}$`)

// Deps holds the parts of the node that cameras depend on.
type Deps struct {
	Forwarder *rtc.Server
	Path      string      // path of the file FileName
	Shelf     *keep.Shelf // records repairs of the file
	RTSPPort  uint16      // 0 if RTSP is off
	// May returns an error if a user may not watch now, and otherwise whether the user is
	// restricted to TCP.
	May func(identity.UserID) (tcpOnly bool, err error)
}

// Cameras manages the cameras of one node. A nil *Cameras stands for a node on which cameras are
// disabled.
type Cameras struct {
	watched chan struct{} // signals a new watcher
	node    Deps

	mu       sync.Mutex
	known    map[string]hashes // nil until the file is read
	watchers []watcher
}

// hashes holds the SHA-256 hashes of a camera's tokens. The tokens themselves are not stored.
type hashes struct {
	Send  []byte `json:"send"`
	Watch []byte `json:"watch"`
}

func hash(token string) []byte {
	sum := sha256.Sum256([]byte(token))
	return sum[:]
}

// New returns the node's cameras, or nil if enabled is false or there is no Forwarder.
func New(enabled bool, d Deps) *Cameras {
	if !enabled || d.Forwarder == nil {
		return nil
	}
	return &Cameras{node: d, watched: make(chan struct{}, 1)}
}

// Check returns an error unless raw is a valid camera list.
func Check(raw []byte) error {
	_, err := parse(raw)
	return err
}

func parse(raw []byte) (map[string]hashes, error) {
	var known map[string]hashes
	if json.Unmarshal(raw, &known) != nil || known == nil {
		return nil, errors.New("it is not a list of cameras")
	}
	for name, h := range known {
		if !validName().MatchString(name) || len(h.Send) != sha256.Size || len(h.Watch) != sha256.Size {
			return nil, errors.New("a camera's entry is damaged")
		}
	}
	return known, nil
}

// locked runs f under the lock, after loading the camera list if necessary.
func (c *Cameras) locked(f func() error) error {
	if c == nil {
		return ErrOff
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known == nil {
		raw, _, err := keep.Read(c.node.Path, Check, c.node.Shelf)
		if errors.Is(err, fs.ErrNotExist) {
			raw, err = []byte("{}"), nil
		}
		if err == nil {
			c.known, err = parse(raw)
		}
		if err != nil {
			return fmt.Errorf("cameras: read the list: %w; delete the files %s* in the data directory and add the cameras again", err, FileName)
		}
	}
	return f()
}

func (c *Cameras) save(known map[string]hashes) error {
	raw, err := json.Marshal(known)
	if err == nil {
		err = keep.Write(c.node.Path, raw)
	}
	if err != nil {
		return fmt.Errorf("cameras: write the list: %w", err)
	}
	c.known = known
	return nil
}

// Add registers a camera, and returns one token for sending and one for watching.
func (c *Cameras) Add(name string) (send, watch string, err error) {
	send, watch = rand.Text(), rand.Text()
	return send, watch, c.locked(func() error {
		switch _, taken := c.known[name]; {
		case !validName().MatchString(name):
			return ErrName
		case taken:
			return ErrExists
		case len(c.known) >= MaxCameras:
			return ErrTooMany
		}
		known := maps.Clone(c.known)
		known[name] = hashes{hash(send), hash(watch)}
		return c.save(known)
	})
}

// RTSPPort returns the port on which the tokens work as RTSP passwords, or 0.
func (c *Cameras) RTSPPort() uint16 {
	if c == nil {
		return 0
	}
	return c.node.RTSPPort
}

// Remove invalidates a camera's tokens and ends its connections.
func (c *Cameras) Remove(name string) error {
	return c.locked(func() error {
		if _, ok := c.known[name]; !ok {
			return ErrNotFound
		}
		known := maps.Clone(c.known)
		delete(known, name)
		c.node.Forwarder.EndFeed(name)
		return c.save(known)
	})
}

// List lists the cameras, sorted by name.
func (c *Cameras) List() (wire.Cameras, error) {
	out := wire.Cameras{Enabled: c != nil, Cameras: []wire.Camera{}}
	if c == nil {
		return out, nil
	}
	err := c.locked(func() error {
		live := c.node.Forwarder.Feeds()
		for _, name := range slices.Sorted(maps.Keys(c.known)) {
			camera := wire.Camera{Name: name}
			if i := slices.IndexFunc(live, func(f rtc.Feed) bool { return f.Name == name }); i >= 0 {
				f := live[i]
				camera = wire.Camera{Name: name, Live: true, Since: wire.At(f.Since), Video: f.Video, Audio: f.Audio, RateBps: f.Rate, Viewers: f.Viewers}
			}
			out.Cameras = append(out.Cameras, camera)
		}
		return nil
	})
	return out, err
}

// A Right is a set of operations that a token allows.
type Right uint8

// The rights. Either accepts both of a camera's tokens.
const (
	Send Right = 1 << iota
	Watch
	Either = Send | Watch
)

// withToken runs f if the token has the needed right. An unknown camera name gives the same error
// as a wrong token.
func (c *Cameras) withToken(name, token string, need Right, f func() error) error {
	return c.locked(func() error {
		h, given := c.known[name], hash(token)
		has := Right(subtle.ConstantTimeCompare(given, h.Send))*Send | Right(subtle.ConstantTimeCompare(given, h.Watch))*Watch
		if has&need == 0 {
			return ErrToken
		}
		return f()
	})
}

// Admit returns ErrToken unless the token has the needed right.
func (c *Cameras) Admit(name, token string, need Right) error {
	return c.withToken(name, token, need, func() error { return nil })
}

// Connect answers the WebRTC offer of a machine. The machine publishes the camera's stream if
// right is Send, and watches the stream otherwise.
func (c *Cameras) Connect(ctx context.Context, name, token string, right Right, o media.Offer) (id rtc.Session, a media.Answer, err error) {
	err = c.withToken(name, token, right, func() (err error) {
		connect := c.node.Forwarder.Play
		if right == Send {
			connect = c.node.Forwarder.Publish
		}
		id, a, err = connect(ctx, name, o)
		return err
	})
	return id, a, err
}

// Session returns ErrNotFound unless a machine's connection exists. If end is set, it ends the
// connection.
func (c *Cameras) Session(name, token string, id rtc.Session, end bool) error {
	return c.withToken(name, token, Either, func() error {
		if !c.node.Forwarder.HasSession(name, id) {
			return ErrNotFound
		}
		if end {
			c.node.Forwarder.EndSession(name, id)
		}
		return nil
	})
}
