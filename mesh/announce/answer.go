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
	// maxAnswered is how many nodes may have used answers lately before further nodes get none.
	maxAnswered = 1024
)

// answers holds the answers that a talker has planned, and their rate limits.
type answers struct {
	to       map[neighbourOn]lastHeard // at most one for each packet heard since the last were sent
	due      time.Time                 // zero if none is planned
	limit    *rate.Limiter
	answered map[identity.NodeID]*rate.Limiter // of the answers to each node, whoever gave them
}

func newAnswers() answers {
	return answers{
		to: map[neighbourOn]lastHeard{}, answered: map[identity.NodeID]*rate.Limiter{},
		limit: rate.NewLimiter(rate.Every(allAnswersEvery), allAnswersBurst),
	}
}

// An answer is the content of one packet, and where it goes.
type answer struct {
	iface  string // empty for all interfaces; see groupSocket.interfaceOf
	key    []byte
	echoes [maxEchoes]number
}

// isCurrent reports whether the date of an announcement is about now.
func (t *talker) isCurrent(now time.Time, date uint32) bool {
	age := time.Duration(int32(dateOf(t.clock(now))-date)) * time.Second
	return age.Abs() <= dateTolerance
}

// needsAnswer reports whether the two nodes will not get into contact without an answer. The
// argument present says that the announcement echoes one of this node.
func (t *talker) needsAnswer(said announcement, present bool) bool {
	if t.known(said.node) { // only a node that lacks contact echoes or calls
		return present || slices.Contains(said.echoes[:], callTo(t.self))
	}
	return !present // otherwise this node has found the sender, and dials
}

// mayAnswer reports whether a node's rate limit allows another answer.
func (a *answers) mayAnswer(now time.Time, id identity.NodeID) bool {
	if limit := a.answered[id]; limit != nil {
		return limit.TokensAt(now) >= 1
	}
	if len(a.answered) >= maxAnswered {
		maps.DeleteFunc(a.answered, func(_ identity.NodeID, l *rate.Limiter) bool { return l.TokensAt(now) >= answerBurst })
	}
	return len(a.answered) < maxAnswered
}

// countAnswer charges a node for an answer that it has got.
func (t *talker) countAnswer(now time.Time, id identity.NodeID) {
	a := &t.answers
	if a.answered[id] == nil {
		a.answered[id] = rate.NewLimiter(rate.Every(t.pace), answerBurst)
	}
	a.answered[id].AllowN(now, 1)
}

func (t *talker) planAnswer(now time.Time, to neighbourOn, asked lastHeard) {
	a := &t.answers
	if !a.mayAnswer(now, to.node) {
		return
	}
	a.to[to] = asked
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
func (t *talker) overhear(now time.Time, said announcement) {
	for to, asked := range t.answers.to {
		if slices.Contains(said.echoes[:], asked.number) {
			delete(t.answers.to, to)
			t.countAnswer(now, to.node)
		}
	}
}

// dueAnswers returns the answers to send now. Nodes with the same interface and key share packets.
// Those beyond the limit of all answers are dropped, at no cost to the nodes that asked.
func (t *talker) dueAnswers(now time.Time) (due []answer) {
	a := &t.answers
	if a.due.IsZero() || now.Before(a.due) {
		return nil
	}
	type audience struct{ iface, key string }
	waiting := map[audience][]neighbourOn{}
	for to, asked := range a.to {
		shared := audience{to.iface, string(asked.key)}
		waiting[shared] = append(waiting[shared], to)
	}
	for shared, all := range waiting {
		for batch := range slices.Chunk(all, maxEchoes) {
			if !a.limit.AllowN(now, 1) {
				break
			}
			one := answer{iface: shared.iface, key: []byte(shared.key)}
			for i, to := range batch {
				one.echoes[i] = a.to[to].number
				t.countAnswer(now, to.node)
			}
			due = append(due, one)
		}
	}
	clear(a.to)
	a.due = time.Time{}
	return due
}

// answerPacket builds an answer for one interface. It has no date, so it is not answered in turn.
func (t *talker) answerPacket(now time.Time, a answer) ([]byte, error) {
	return t.seal(now, a.key, a.echoes, 0)
}
