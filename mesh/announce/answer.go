package announce

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/identity"
)

const (
	// dateTolerance is how far an announcement's date may be from this node's clock for it to be
	// answered. It allows for the drift of a week, and is also the time in which a recording is of use.
	dateTolerance = 30 * time.Second
	// answerBurst is how many announcements of one node in a row are answered, against loss. After
	// that it gets one answer in each Config.Pace.
	answerBurst = 4
	// An answer or a first search waits for a random time of up to answerSlot for each node of the
	// group, and at most maxAnswerWait. The others then hear the first before they send theirs.
	answerSlot    = 20 * time.Millisecond
	maxAnswerWait = 500 * time.Millisecond
	// The answers to all nodes together are limited too, because a holder of a secret can invent nodes.
	allAnswersEvery = time.Second
	allAnswersBurst = 2 * answerBurst
)

// answers holds the answers that a talker has planned.
type answers struct {
	to    map[identity.NodeID]bool // at most one for each packet heard since the last were sent
	due   time.Time                // zero if none is planned
	limit *rate.Limiter
}

func newAnswers() answers {
	return answers{to: map[identity.NodeID]bool{}, limit: rate.NewLimiter(rate.Every(allAnswersEvery), allAnswersBurst)}
}

// An answer is the content of one packet.
type answer struct {
	key    []byte
	echoes [maxEchoes]number
}

// isCurrent reports whether an announcement has a date, and that date is about now.
func (t *talker) isCurrent(now time.Time, date uint32) bool {
	age := time.Duration(int32(dateOf(t.clock(now))-date)) * time.Second
	return date != 0 && age.Abs() <= dateTolerance
}

// needsAnswer reports whether the two nodes will not get into contact without an answer. The
// argument present says that the announcement echoes one of this node.
func (t *talker) needsAnswer(said announcement, present bool) bool {
	if t.known(said.node) { // only a node that lacks contact echoes or calls
		return present || slices.Contains(said.echoes[:], callTo(t.self))
	}
	return !present // otherwise this node has found the sender, and dials
}

func (t *talker) planAnswer(now time.Time, to identity.NodeID) {
	a := &t.answers
	if a.to[to] || !t.heard[to].answers.AllowN(now, 1) {
		return
	}
	a.to[to] = true
	if a.due.IsZero() {
		a.due = now.Add(t.turn())
	}
}

// turn draws the wait before a packet that the neighbours have the same reason to send. Nodes that
// are only heard count too, because nobody is in contact yet when all start together.
func (t *talker) turn() time.Duration {
	others := max(t.around(), len(t.heard))
	if others == 0 {
		return 0
	}
	return rand.N(min(answerSlot*time.Duration(1+others), maxAnswerWait))
}

// overhear drops the planned answers that another node has given. That node need not be in contact
// with this one: it is in range, so the two meet by their own announcements.
func (t *talker) overhear(said announcement) {
	maps.DeleteFunc(t.answers.to, func(id identity.NodeID, _ bool) bool {
		return slices.Contains(said.echoes[:], t.heard[id].number)
	})
}

// dueAnswers returns the answers to send now. Nodes that use the same key share a packet.
func (t *talker) dueAnswers(now time.Time) (due []answer) {
	a := &t.answers
	if a.due.IsZero() || now.Before(a.due) {
		return nil
	}
	byKey := map[string][]number{}
	for id := range a.to {
		if h, ok := t.heard[id]; ok {
			byKey[string(h.key)] = append(byKey[string(h.key)], h.number)
		}
	}
	clear(a.to)
	a.due = time.Time{}
	for key, numbers := range byKey {
		if a.limit.AllowN(now, 1) {
			one := answer{key: []byte(key)}
			copy(one.echoes[:], numbers)
			due = append(due, one)
		}
	}
	return due
}

// answerPacket builds an answer for one interface. It has no date, so it is not answered in turn.
func (t *talker) answerPacket(now time.Time, a answer) ([]byte, error) {
	return t.seal(now, a.key, a.echoes, 0)
}
