// Package atak is a bridge for TAK clients. To a stock ATAK, WinTAK or iTAK the node is a TAK
// server, and the client's events travel through the mesh as its user's own encrypted messages.
//
//	position (own SA event)         <-> live location
//	GeoChat to one person           <-> text
//	GeoChat to a group, team or all <-> text in a group or room
//	data package sent to somebody   <-> file
//	marker, drawing, route, alert   <-> shared item
//
// A client authenticates with a certificate that this node's own CA issued for one user.
// The certificate also carries the secret that unlocks the user's keys. The node can
// therefore act for the user while the client is connected, but a node captured without
// the client cannot (DESIGN.md).
//
// Guarantees:
//
//   - Nothing is acknowledged to a client before it is durable. An event that cannot
//     be sent is refused with a chat message that the client shows.
//   - Messages for a disconnected client wait in its user's history. Each device has
//     a cursor on disk, and gets the messages that it missed when it reconnects.
//   - A client's own events are not echoed to it. A newer position replaces an older
//     one in every queue.
//   - Every queue, size and number of connections is bounded, even for clients that
//     hold a certificate.
//
// Start with [New] and [Server.Run]. The package imports neither chat nor the store: the
// node implements [Accounts] and [User], and reports changes with [Server.Update],
// [Server.ItemChanged] and [Server.Regroup].
package atak

import (
	"context"
	"io"
	"log/slog"
	"net"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/depot"
	"outrider/atak/pki"
)

// Limits of the bridge.
const (
	MaxConns       = 256              // connections per listener
	MaxSourceConns = 16               // connections per source address
	MaxUserClients = 8                // event streams per user
	MaxRecipients  = 64               // recipients of one position or event
	MaxPackage     = depot.MaxPackage // bytes of one uploaded file
	maxRemembered  = 1024             // entries in one in-memory table
	maxMarks       = 100              // marks (positions that were sent once) shown to a client when it connects
	maxGroups      = 100              // groups announced to a client; it learns of any other group from that group's first text
	linger         = 5 * time.Second  // how long a session outlives its last client, so that read receipts still go out
	handshakeTime  = 10 * time.Second // timeout of a TLS handshake
	idleTime       = 5 * time.Minute  // timeout of a stream that receives nothing
	silentTime     = 25 * time.Second // silence after which a stream may be evicted for a new one; ATAK's own timeout
	offerTime      = 10 * time.Second // until a file offer goes stale, as with ATAK's own offers
	chatTime       = 24 * time.Hour   // until a chat event goes stale
	maxSpan        = 24 * time.Hour   // longest time for which a device's position stays valid
)

// Errors that callers can test for.
var (
	// ErrRefused means that a certificate does not, or no longer, unlock a user.
	ErrRefused = pki.ErrRefused
	// ErrNotFound means that there is no such person, message or file.
	ErrNotFound = depot.ErrNotFound
	// ErrFull means that there is no room for another file.
	ErrFull = depot.ErrFull
	// ErrTooLarge means that a file exceeds MaxPackage.
	ErrTooLarge = depot.ErrTooLarge
)

// Identifiers that the node assigns. The bridge treats them as opaque.
type (
	// PersonID identifies a user of the network.
	PersonID = board.PersonID
	// ConversationID identifies a direct chat, a group or a room.
	ConversationID = board.ConversationID
	// MessageID identifies a message.
	MessageID string
)

// Accounts unlocks this node's users for the holders of their client certificates.
type Accounts interface {
	// Open unlocks a user until the returned User is closed. The error wraps ErrRefused if the
	// certificate was withdrawn or the user may not act.
	Open(ctx context.Context, c Credential) (User, error)
}

// A User is an unlocked user, with the operations that the bridge may perform in their name.
type User interface {
	Shelf
	Self() Person
	// SpoolKey returns the key that encrypts files at rest. It is the same for all of the user's
	// clients.
	SpoolKey() [32]byte
	People(ctx context.Context) ([]Person, error)

	// Groups lists the user's groups and rooms. Those that the user has left come last.
	Groups(ctx context.Context) ([]Group, error)
	// MakeGroup and ChangeGroup return when the change is durable. The parameter "once" is an
	// idempotency key.
	MakeGroup(ctx context.Context, title string, members []PersonID, once string) (ConversationID, error)
	ChangeGroup(ctx context.Context, in ConversationID, c GroupChange) error

	// The Send methods return when the message is durable. The parameter "once" is an
	// idempotency key: a second call with the same key creates no second message.
	SendText(ctx context.Context, to ConversationID, text, once string) (MessageID, error)
	SendPosition(ctx context.Context, to ConversationID, p Position) error
	SendFile(ctx context.Context, to ConversationID, name, once string, r io.Reader) (MessageID, error)

	OpenFile(ctx context.Context, id MessageID) (io.ReadCloser, error)
	Read(ctx context.Context, id MessageID) error
	// Unread returns at most n messages that are unread or were edited recently, oldest first.
	// Positions returns the newest live position of each device of other users. It also returns
	// those users' newest messages of kind [Mark], including recalled ones; the parameter
	// "marks" limits their number.
	Unread(ctx context.Context, n int) ([]Message, error)
	Positions(ctx context.Context, marks int) ([]Message, error)
	Close()
}

// A Person is an addressee: a user of the network, or a group if ID is empty.
type Person struct {
	ID      PersonID
	In      ConversationID // the conversation with this person or group
	Name    string
	Keys    bool // their keys are known, so a message can be encrypted to them now
	Archive bool // the archive user, who gets a copy of everything and cannot be written to
}

// A Group is a group or a room as the user sees it.
type Group struct {
	In       ConversationID
	Title    string
	Members  []Person // includes the user; empty if the user is not a member
	Inside   bool     // the user is a member
	MayWrite bool
	Equals   bool // a group rather than a room: every member may add and remove members
	Default  bool // a policy defines the group, so no user chose its title
	Changes  int  // number of changes so far
	// Everybody marks the room for messages to the whole network. Unlisted means that nobody has
	// written in that room yet.
	Everybody, Unlisted bool
	// Public means that the group's texts also go to an unencrypted Meshtastic channel.
	Public bool
	// Clear means that a policy lets feeds export the group.
	Clear bool
}

// A GroupChange describes a change to a group's members or title.
type GroupChange struct {
	Add, Remove []PersonID
	Title       string // empty keeps the title
	Leave       bool
}

// A Kind is the type of a message's content.
type Kind uint8

// The kinds of messages.
const (
	Text    Kind = iota + 1
	Place        // a live position, valid until the person's next one
	Mark         // a position that was sent once, valid until it expires or is recalled
	Package      // a file
)

// A Message is a message that a user has sent or received.
type Message struct {
	ID        MessageID
	Peer      Person // the other person; in a group, the author
	Group     Person // the group in which it was sent; zero for a direct chat
	Out       bool   // the user sent it
	Kind      Kind
	Text      string
	Position  Position
	File      File
	Sent      time.Time
	Edited    time.Time // when a text was last edited; zero if never
	Expires   time.Time
	Gone      bool // it was recalled; set only for marks
	Unread    bool
	Delivered bool
	Read      bool
	Caveat    string // a warning to show to the reader with the text
	AgeNote   string // for a late text: how old it is or may be, such as "written 7 min ago"
	Failed    string // why the message will not arrive; empty while it still may
	// Withheld is the reason why the user may not see this file or position. It is empty if the
	// user may.
	Withheld string

	Urgency  int    // levels of precedence above ROUTINE
	ClientID string // for a text: the id that the author's TAK client gave it, in a compact encoding

	// Step is set for a text that takes, ends or reopens a report. It may arrive as read, but
	// clients and feeds still need it.
	Step bool
	// Medevac is set for a text that is a MEDEVAC report.
	Medevac bool

	// Symbol is set for a text that is a report with a place. Clients also get it as a mark, with
	// this event's type, point, details and stale time.
	Symbol *cot.Event
	// Recalled says that Text is a notice, which replaces an urgent message that its author has recalled.
	Recalled bool
}

// A Forbidden error reports that a policy or a room forbids an action. Rule is shown to the user.
type Forbidden struct{ Rule string }

func (f *Forbidden) Error() string { return f.Rule }

// A File describes the attachment of a message of kind Package.
type File struct {
	Name      string
	MediaType string
	Size      int64
	Complete  bool

	Filed      bool   // it belongs to a mission or to the server's list, and is offered to no device
	Attachment bool   // it is the saved file of such an entry, and in no chat
	ContentID  string // for sending: files with one ContentID share one encrypted copy
	QuickPic   bool   // for sending: it is a photo with its marker appended
	Reduced    bool   // it is a small copy of a picture, which is another message

	// For an outgoing file: the name of a recipient whose device has failed to download it, and
	// whether a client of every recipient has it.
	NotFetchedBy string
	Fetched      bool

	// For an outgoing picture on a slow path: the message that a reduced copy stands for, or that
	// no copy could be made.
	FullPicture MessageID
	NotReduced  bool
}

// A Position is a device's location, with what the device reports about itself.
type Position = board.Position

// Config configures a Server.
type Config struct {
	Stream, HTTPS string   // addresses to listen on, with ports
	Name          string   // the node's display name
	Version       string   // the program's version
	ShareWith     []string // recipients of positions: names, ids or group:TITLE; "*" is everybody
	Interval      time.Duration
	TLS12         bool // also accept TLS 1.2, which exposes certificates to eavesdroppers

	Dir      string // the bridge's directory within the node's data directory
	CA       *CA
	Hosts    []string // addresses of this machine, for the server's certificate
	Accounts Accounts
	Log      *slog.Logger
	Now      func() time.Time

	// Room returns an error if there is no space for n more bytes under Dir. It may be nil.
	Room func(n int64) error

	// Align shortens the delay of a periodic check, so that it shares a wake-up with others. It may be nil.
	Align func(time.Duration) time.Duration

	// Changed returns a channel that is closed when Now is set, or the answers of Accounts or Gates may
	// have changed. If it is nil, they are polled.
	Changed func() <-chan struct{}

	// Listen opens the listeners for Stream and HTTPS. If it is nil, they use TCP.
	Listen func(addr string) (net.Listener, error)

	// If Now may be provisional, ErasureTime is the time by which stored data and servers' certificates
	// expire, and SystemTime is that of files' modification dates. Both default to Now.
	ErasureTime, SystemTime func() time.Time

	// ClientTime is called with the time of a user's client when that is first read, when it has
	// been set, and hourly. It may be nil.
	ClientTime func(PersonID, time.Time)
}

func (c *Config) aligned(period time.Duration) time.Duration {
	if c.Align == nil {
		return period
	}
	return c.Align(period)
}
