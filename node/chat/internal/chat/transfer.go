package chat

import (
	"context"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
)

// Transfers reports and schedules a user's file transfers.
type Transfers interface {
	Transfer(ctx context.Context, id MessageID) (Transfer, error)
	// Steer changes a file's transfer schedule on this node. Cancelling a sent file recalls it.
	Steer(ctx context.Context, id MessageID, c steer.Change) (Transfer, error)
}

// A Transfer is the status of a file's transfer.
type Transfer struct {
	Course
	Done     bool       // the file is complete here or, for a sent file, at all recipients
	Due      Sentence   // when the file will arrive; zero if unknown
	Facts    []Sentence // the causes of delay
	NodeName func(identity.NodeID) string
}

// A Course is the mesh agent's view of a file's transfer.
type Course struct {
	Rule     steer.Rule        // the transfer schedule
	Left     uint64            // encrypted bytes still to transfer; for a sent file, to the recipient that lacks the most
	Forecast *steer.Forecast   // the estimate for the reader who gets the file last; nil if there is no estimate
	Holding  []identity.NodeID // nodes whose schedule holds the file back
	Liars    []identity.NodeID // nodes that sent a corrupt chunk

	Stalled time.Duration // time without progress although the other end was in contact; otherwise 0

	ByRadio   time.Duration // time that a sent file needs by packet radio, if that is the only link to a recipient
	Confirmed bool          // the sender has allowed the file to go by packet radio
}

// PassRule copies the transfer schedule of a blob (an encrypted file) to the blob that replaces it.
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
	// Carries reports whether the agent has the whole blob and offers it to other nodes. In
	// that case the agent is responsible for deleting the blob, when no bundle names it and no
	// message pins it any more.
	Carries(root blob.Root) bool
}

// An EarlySender is an Agent that can send a large file while it is being written.
type EarlySender interface {
	// SendEarly wraps the file's writer. When the file has grown large, the writer calls the
	// readers function. That function returns routing tags that the recipients' nodes serve.
	SendEarly(w BlobWriter, readers func() []identity.Tag) BlobWriter
}

// A Helm is an Agent that supports transfer schedules for files.
type Helm interface {
	// Steer changes a blob's transfer schedule, durably. The blob need not be announced yet.
	Steer(ctx context.Context, root blob.Root, c steer.Change) error
	// Coming returns the status of a file that is arriving from one of the given nodes.
	Coming(ctx context.Context, d blob.Descriptor, from []identity.NodeID) Course
	// Going returns the status of a sent file, given the nodes of each recipient who lacks it.
	Going(ctx context.Context, d blob.Descriptor, to [][]identity.NodeID) Course
}

// An Inspector is an Agent that can tell why a file's transfer is stalled.
type Inspector interface {
	Obstacle(root blob.Root) Obstacle
}

// An Obstacle is the cause of a stalled file transfer, as far as this node and its neighbours know.
type Obstacle struct {
	Here       content.Wait
	Neighbours map[identity.NodeID]content.Wait // the neighbours in contact that lack space for the file
	Offered    bool                             // a neighbour in contact has parts that are missing here
}

// A FileWait is the reason why a file's transfer is stalled, and the user whose node has the problem.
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
