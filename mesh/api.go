package mesh

import (
	"crypto/sha256"
	"time"
)

// A Verdict is what a Judge says of a control object.
type Verdict struct {
	Code     VerdictCode
	Key      [16]byte // what it is the newest of: subject and kind
	Number   uint64   // the higher one supersedes
	Urgent   bool     // a revocation or configuration
	NotAfter time.Time
}

// A Judge checks control objects before they are stored or passed on. It is
// called by several goroutines.
type Judge interface{ Judge(payload []byte) Verdict }

// acceptAll judges for a blind agent, which has no keys to judge by. Nobody
// believes what it hands on without judging it.
type acceptAll struct{}

func (acceptAll) Judge(payload []byte) Verdict {
	sum := sha256.Sum256(payload)
	return Verdict{Code: VerdictAccept, Key: [16]byte(sum[:16])}
}
