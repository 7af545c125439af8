package chat

import (
	"context"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
)

// Transfers are a user's files on their way.
type Transfers interface {
	Transfer(ctx context.Context, id MessageID) (Transfer, error)
	// Steer changes the rule of a file on this node. To cancel one's own is to recall it.
	Steer(ctx context.Context, id MessageID, c steer.Change) (Transfer, error)
}

// A Transfer says how a file stands.
type Transfer struct {
	Course
	Done     bool       // it is here; of an own one: all readers have it
	Due      Sentence   // when it will be there; zero if that cannot be told
	Facts    []Sentence // what holds it up
	NodeName func(identity.NodeID) string
}

// A Course is what the agent knows about the parts of a file.
type Course struct {
	Rule     steer.Rule
	Left     uint64          // sealed bytes; of an own file for the reader that lacks most
	Forecast *steer.Forecast // for the last of the readers; nil if there is none
	Holding  []identity.NodeID
	Liars    []identity.NodeID

	Stalled time.Duration // without progress, though the other end was in contact; else 0

	ByRadio   time.Duration // what an own file needs by packet radio, if that is the only link to a reader
	Confirmed bool          // its sender has allowed that
}

// PassRule gives the blob that takes the place of another that one's rule.
func PassRule(ctx context.Context, a Agent, from, to blob.Root) error {
	if helm, ok := a.(Helm); ok {
		if r := helm.Coming(ctx, blob.Descriptor{Root: from}, nil).Rule; r != (steer.Rule{}) {
			return helm.Steer(ctx, to, r.Change())
		}
	}
	return nil
}

// A FileCarrier is an Agent that may still need a file for other recipients.
type FileCarrier interface {
	// Carries reports whether the agent has the whole blob and offers it to other nodes.
	// It then deletes the blob itself, once no bundle names it and no message pins it.
	Carries(root blob.Root) bool
}

// An EarlySender is an Agent that can send a large file while it is being written.
type EarlySender interface {
	// SendEarly wraps the file's writer. Once the file is large, it asks readers for tags that
	// the readers' nodes serve.
	SendEarly(w BlobWriter, readers func() []identity.Tag) BlobWriter
}

// A Helm is an Agent that steers files.
type Helm interface {
	// Steer is durable when it returns nil. The file need not be announced yet.
	Steer(ctx context.Context, root blob.Root, c steer.Change) error
	// Coming tells how a file stands that comes from one of some nodes.
	Coming(ctx context.Context, d blob.Descriptor, from []identity.NodeID) Course
	// Going tells how an own file stands, given the nodes of each reader who lacks it.
	Going(ctx context.Context, d blob.Descriptor, to [][]identity.NodeID) Course
}

// An Inspector is an Agent that knows what keeps a file from moving.
type Inspector interface {
	Obstacle(root blob.Root) Obstacle
}

// An Obstacle is what keeps a file from moving, as far as this node and its neighbours know.
type Obstacle struct {
	Here       content.Wait
	Neighbours map[identity.NodeID]content.Wait // those in contact that lack space for it
	Offered    bool                             // a neighbour in contact has parts that are missing here
}

// A FileWait is why a file does not move, and on whose node.
type FileWait struct {
	content.Wait
	User identity.UserID
}

// A RemoteShortage is the space that a recipient's node lacks for a file of a local user.
type RemoteShortage struct {
	Sender    identity.UserID
	Recipient string // a name
	Bytes     uint64
}
