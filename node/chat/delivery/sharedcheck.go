package delivery

import (
	"context"
	"errors"
	"time"

	"outrider/mesh/envelope/fileseal"
	"outrider/node/chat/internal/chat"
)

// A follower that reads less than earlyFrom bytes in followerSpan would delay the receipt.
const (
	followerSpan = 200 * time.Millisecond
	followerPoll = 10 * time.Millisecond
)

var errFollowed = errors.New("a follower reads the file")

// verify checks a complete file from an offset. A follower decrypts the same leaves, so the
// work is left to one for as long as it is fast.
func (s *followers) verify(ctx context.Context, id chat.MessageID, seal fileseal.Seal, leaves fileseal.LeafReader, opened uint64) error {
	proven, ok := leaves.(fileseal.Proven)
	if !ok || seal.Packed || seal.Size < opened+earlyFrom {
		return fileseal.Verify(seal, leaves, opened)
	}
	half := seal.Blob.Geometry().Leaves() / 2
	followed := func(leaf int) bool { return leaf < half && s.reading(id) }
	if err := fileseal.Verify(seal, unfollowed{proven, followed}, opened); !errors.Is(err, errFollowed) {
		return err
	}
	mark, due := uint64(0), time.Now().Add(followerSpan)
	for ctx.Err() == nil && seal.Size >= opened+earlyFrom && time.Now().Before(due) {
		<-time.After(followerPoll)
		passed := s.opened(id, seal)
		opened = max(opened, passed)
		if passed >= mark+earlyFrom {
			mark, due = passed, time.Now().Add(followerSpan)
		}
	}
	return fileseal.Verify(seal, leaves, opened)
}

// unfollowed reads leaves until a follower takes over.
type unfollowed struct {
	fileseal.Proven
	followed func(leaf int) bool
}

func (u unfollowed) AppendProven(dst []byte, i int) ([]byte, error) {
	if u.followed(i) {
		return nil, errFollowed
	}
	return u.Proven.AppendProven(dst, i)
}
