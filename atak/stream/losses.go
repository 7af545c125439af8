package stream

import (
	"cmp"
	"slices"
	"strings"
	"sync"
)

// A Kind is the category of a lost event. It reveals nothing of the content.
type Kind string

// The kinds of losses.
const (
	Position   Kind = "position"
	Chat       Kind = "chat"
	Alert      Kind = "alert"
	Object     Kind = "object" // markers, drawings, routes
	File       Kind = "file"
	Mission    Kind = "mission"
	Other      Kind = "other"
	Connection Kind = "connection"
	Enrolment  Kind = "enrolment"
)

// KindOf returns the kind of an event's type.
func KindOf(eventType string) Kind {
	for _, k := range []struct {
		prefix string
		kind   Kind
	}{{"a-", Position}, {"b-t-f", Chat}, {"b-a-", Alert}, {"b-r-", Alert}, {"b-f-t", File}, {"t-x-m", Mission}, {"t-x-d-d", Object}, {"b-", Object}, {"u-", Object}} {
		if strings.HasPrefix(eventType, k.prefix) {
			return k.kind
		}
	}
	return Other
}

// A Reason is the cause of a loss.
type Reason string

// The reasons for losses.
const (
	Malformed   Reason = "malformed"
	TooLarge    Reason = "too_large"
	Forbidden   Reason = "forbidden" // by a policy or a room
	NoReceiver  Reason = "no_receiver"
	NotCarried  Reason = "not_carried"
	Full        Reason = "full"
	Failed      Reason = "failed"
	Slow        Reason = "slow_client"
	Rate        Reason = "rate"
	Thinned     Reason = "thinned" // superseded by a newer event of the same uid before it entered the mesh
	TooMany     Reason = "too_many"
	Replaced    Reason = "replaced" // by a newer connection of the same device
	Certificate Reason = "certificate"
	OldTLS      Reason = "old_tls"
	Password    Reason = "password"
	NoGateway   Reason = "no_gateway"
)

// A Loss is the number of events of one kind that were refused or dropped for one reason.
type Loss struct {
	Kind   Kind
	Reason Reason
	Count  uint64
}

// Losses is a set of loss counters. Its zero value is ready to use, and it is safe for concurrent use.
type Losses struct {
	mu   sync.Mutex
	list []Loss // sorted
}

// Add adds n to the counter for a kind and a reason.
func (l *Losses) Add(kind Kind, reason Reason, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i, ok := slices.BinarySearchFunc(l.list, Loss{Kind: kind, Reason: reason}, func(a, b Loss) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Reason, b.Reason))
	})
	if !ok {
		l.list = slices.Insert(l.list, i, Loss{Kind: kind, Reason: reason})
	}
	l.list[i].Count += uint64(n)
}

// All returns the counters, sorted by kind and reason.
func (l *Losses) All() []Loss {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.list)
}

// Of returns the count for a kind and a reason.
func (l *Losses) Of(kind Kind, reason Reason) uint64 {
	for _, x := range l.All() {
		if x.Kind == kind && x.Reason == reason {
			return x.Count
		}
	}
	return 0
}
