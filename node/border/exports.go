package border

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/federation"
	"outrider/offline/roster"
)

// exports builds the signed statements (federation.Word) that tell other networks about those
// users of this network who take part in an agreement, and about no others.
type exports struct {
	b *Border

	mu     sync.Mutex
	opened map[[32]byte]roster.Export // decrypted control objects (signed records such as certificates) by the payload's hash; Plain is nil for one that is not exported
	rolls  map[federation.Sum]roll    // the latest roll for each agreement
}

// A roll is the signed list of this network's users who take part in one agreement.
type roll struct {
	people []identity.UserID
	at     time.Time       // the list's timestamp, which increases with each change
	word   federation.Word // the list as a signed statement
}

// words returns the statements for the other network's gateway, ordered so that each follows
// the statements needed to verify it.
func (x *exports) words(l *link) ([]federation.Word, error) {
	if l.Parting != nil {
		return []federation.Word{l.Parting}, nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	list, err := x.open()
	if err != nil {
		return nil, err
	}
	home := x.b.Roster.Root().ID()
	r := x.rolls[l.Sum()]
	if r.word == nil || !slices.Equal(r.people, l.Partner.Ours) {
		r.people, r.at = l.Partner.Ours, slices.MaxFunc([]time.Time{x.b.Now(), r.at.Add(time.Millisecond)}, time.Time.Compare)
		if r.word, err = federation.Roll(home, l.Sum(), r.at, r.people, x.b.Key); err != nil {
			return nil, err
		}
		x.rolls[l.Sum()] = r
	}
	statements, admins := []federation.Word{r.word}, map[string]bool{}
	for _, o := range list {
		if !o.Holder.IsZero() && !l.Lets(o.Holder) {
			continue
		}
		for _, a := range o.Admins {
			if !admins[string(a)] {
				admins[string(a)] = true
				statements = append(statements, federation.Person(home, a))
			}
		}
		statements = append(statements, federation.Person(home, o.Plain))
	}
	return statements, nil
}

// open returns the stored control objects that may be exported, in dependency order.
func (x *exports) open() (list []roster.Export, err error) {
	payloads, err := x.b.Objects()
	if err != nil {
		return nil, err
	}
	opened := make(map[[32]byte]roster.Export, len(payloads))
	for _, p := range payloads {
		sum := sha256.Sum256(p)
		o, known := x.opened[sum]
		if !known {
			if o, err = x.b.Roster.Export(p); err != nil {
				continue // its issuer has not arrived yet
			}
		}
		opened[sum] = o
		if o.Plain != nil {
			list = append(list, o)
		}
	}
	x.opened = opened
	slices.SortStableFunc(list, func(a, b roster.Export) int { return cmp.Compare(a.Step, b.Step) })
	return list, nil
}
