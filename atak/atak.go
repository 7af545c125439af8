// Package atak is a bridge for TAK clients: to a stock ATAK, WinTAK or iTAK
// the node is its TAK server, and what the client says goes through the mesh
// as the user's own encrypted messages.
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
//   - Nothing is acknowledged to a client before it is durable, and what cannot
//     be carried is refused in words the client shows.
//   - Messages for a client that is away wait in its user's history. Each device has
//     a cursor on disk, and gets what it lacks when it returns.
//   - Nobody gets back what they sent themselves; a position is replaced by the
//     newer one everywhere.
//   - Every queue, size and connection is bounded, also towards clients that
//     hold a certificate.
//
// The package knows neither chat nor the store: Accounts and User say what it
// needs of them.
package atak

import (
	"context"
	"io"
	"log/slog"
	"net"
	"time"

	"outrider/atak/board"
	"outrider/atak/depot"
	"outrider/atak/pki"
)

// Limits of the bridge.
const (
	MaxConns       = 256              // connections of each listener
	MaxSourceConns = 16               // of one source address
	MaxUserClients = 8                // event streams of one user
	MaxRecipients  = 64               // people one position or event goes to
	MaxPackage     = depot.MaxPackage // bytes of one uploaded file
	maxRemembered  = 1024             // entries of a table in memory
	maxMarks       = 100              // marks given to a client that connects
	maxGroups      = 100              // groups that a client is told of; others come with their first text
	linger         = 5 * time.Second  // how long a user stays open when nobody is there: receipts of what was read still go out
	handshakeTime  = 10 * time.Second // of TLS
	idleTime       = 5 * time.Minute  // of a stream without a byte
	silentTime     = 25 * time.Second // of a stream that makes room for another; ATAK gives up a silent one after that
	offerTime      = 10 * time.Second // an offer of a file goes stale, as ATAK's own do
	chatTime       = 24 * time.Hour   // a chat message goes stale
	maxSpan        = 24 * time.Hour
)

// Errors that callers tell apart.
var (
	// ErrRefused means that a certificate opens nobody (any more).
	ErrRefused = pki.ErrRefused
	// ErrNotFound means that there is no such person, message or file.
	ErrNotFound = depot.ErrNotFound
	// ErrFull means that there is no room for another file.
	ErrFull = depot.ErrFull
	// ErrTooLarge means that a file exceeds MaxPackage.
	ErrTooLarge = depot.ErrTooLarge
)

// The names that the node gives, opaque here. A ConversationID is what one writes
// to: a person, or a group.
type (
	PersonID       = board.PersonID
	ConversationID = board.ConversationID
	MessageID      string
)

// Accounts opens the users of this node for the holders of their certificates.
type Accounts interface {
	// Open unlocks a user for as long as the User is not closed. The error
	// wraps ErrRefused when the certificate was withdrawn or the user may not
	// act.
	Open(ctx context.Context, c Credential) (User, error)
}

// A User is one unlocked user: what the bridge may do in their name.
type User interface {
	Shelf
	Self() Person
	// SpoolKey seals files at rest; it is the same for every client of the user.
	SpoolKey() [32]byte
	People(ctx context.Context) ([]Person, error)

	// Groups lists the user's groups and rooms, those that the user has left last.
	Groups(ctx context.Context) ([]Group, error)
	// MakeGroup and ChangeGroup return when that is durable; once is as in sending.
	MakeGroup(ctx context.Context, title string, members []PersonID, once string) (ConversationID, error)
	ChangeGroup(ctx context.Context, in ConversationID, c GroupChange) error

	// The Send calls return when the message is durable. once names the act of
	// sending: repeated, it makes no second message.
	SendText(ctx context.Context, to ConversationID, text, once string) (MessageID, error)
	SendPosition(ctx context.Context, to ConversationID, p Position) error
	SendFile(ctx context.Context, to ConversationID, name, once string, r io.Reader) (MessageID, error)

	OpenFile(ctx context.Context, id MessageID) (io.ReadCloser, error)
	Read(ctx context.Context, id MessageID) error
	// Unread returns what the user has not read or was edited lately, oldest first, at most n, and
	// Positions the newest live position of each device of others and the newest
	// marks of others, at most that many, those taken back among them.
	Unread(ctx context.Context, n int) ([]Message, error)
	Positions(ctx context.Context, marks int) ([]Message, error)
	Close()
}

// A Person is somebody the user knows of, or a group, which has no ID.
type Person struct {
	ID      PersonID
	In      ConversationID // the conversation with them
	Name    string
	Keys    bool // a message could be sealed to them now
	Archive bool // they get a copy of everything and are written to by nobody
}

// A Group is a group or a room as the user sees it.
type Group struct {
	In       ConversationID
	Title    string
	Members  []Person // with the user; none when the user is not inside
	Inside   bool
	MayWrite bool
	Equals   bool // a group: each member may add and remove
	Default  bool // a policy names it, so no user has chosen its title
	Changes  int  // how often it was changed
	// Everybody marks the one room that takes what goes to all; Unlisted, that nobody
	// has said anything in it yet.
	Everybody, Unlisted bool
	// Public: its texts go to a plain Meshtastic channel.
	Public bool
}

// A GroupChange is what is to be different in a group.
type GroupChange struct {
	Add, Remove []PersonID
	Title       string // empty: as it is
	Leave       bool
}

// A Kind tells what a message carries.
type Kind uint8

// The kinds.
const (
	Text  Kind = iota + 1
	Place      // a live position, until the person's next one
	Mark       // a position that was sent once: it stands until it expires or is taken back
	Package
)

// A Message is one message of a user.
type Message struct {
	ID        MessageID
	Peer      Person // the other person; in a group, who wrote it
	Group     Person // where it was said, if that is a group
	Out       bool   // the user sent it
	Kind      Kind
	Text      string
	Position  Position
	File      File
	Sent      time.Time
	Edited    time.Time // of a text; zero: never
	Expires   time.Time
	Gone      bool // it was taken back; only of marks
	Unread    bool
	Delivered bool
	Read      bool
	Caveat    string // what its reader should know before acting on it
	Failed    string // why it will not arrive, empty while it may
	// Withheld says what keeps the content from the user, a file or a position;
	// empty while nothing does.
	Withheld string

	Urgency  int    // steps of precedence above the usual one
	ClientID string // of a text: the packed id that its author's client gave it
}

// A Forbidden error is a rule of a policy or of a room, in words for the user.
type Forbidden struct{ Rule string }

func (f *Forbidden) Error() string { return f.Rule }

// A File is what a message of kind Package carries.
type File struct {
	Name      string
	MediaType string
	Size      int64
	Complete  bool
}

// A Position is where somebody is.
type Position = board.Position

// Config is what a Server is made of.
type Config struct {
	Stream, HTTPS string   // addresses to listen on, with ports
	Name          string   // of the node, for people
	Version       string   // of the program
	ShareWith     []string // names or ids of those who get positions, or group:TITLE; "*" is everybody
	Interval      time.Duration
	TLS12         bool // accept TLS 1.2, which shows certificates to whoever listens

	Dir      string // of the bridge in the node's folder
	CA       *CA
	Hosts    []string // addresses of this machine, for the server's certificate
	Accounts Accounts
	Log      *slog.Logger
	Now      func() time.Time

	// Room returns an error unless n more bytes of files may be written below Dir. It may be nil.
	Room func(n int64) error

	// Listen opens the listeners for Stream and HTTPS. Nil stands for TCP.
	Listen func(addr string) (net.Listener, error)
}
