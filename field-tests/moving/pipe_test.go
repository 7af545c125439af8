//go:build field

package moving

import (
	"testing"
	"time"

	"outrider/field-tests/exercise"
)

const (
	// maxDelayBehindFile is what a file may add to a FLASH on one link, at the 95th percentile.
	maxDelayBehindFile = time.Second
	minPercentOfTCP    = 85

	transferLimit = 4 * time.Minute
	flashesAlone  = 10
)

// A pipeCase is a file on a link between two nodes that stand still.
type pipeCase struct {
	name      string
	radio     radio
	others    int // further nodes on the radio, which read the FLASH texts but not the file
	fileBytes int
	// flashEvery is long enough that the FLASH texts take little of the link from the file.
	flashEvery time.Duration
	short      bool // also in the short form
}

var pipeCases = []pipeCase{
	{name: "slots-256k", radio: slotted(256_000), fileBytes: 2_000_000, flashEvery: 3 * time.Second, short: true},
	{name: "satellite-2M", radio: satellite(2_000_000), fileBytes: 3_750_000, flashEvery: time.Second, short: true},
	{name: "slots-of-four", radio: slotted(256_000), others: 2, fileBytes: 2_000_000, flashEvery: 3 * time.Second},
	{name: "slots-64k", radio: slotted(64_000), fileBytes: 120_000, flashEvery: 5 * time.Second},
	{name: "satellite-256k", radio: satellite(256_000), fileBytes: 1_000_000, flashEvery: 3 * time.Second},
}

// A FLASH overtakes a file, and the file is nearly as fast as plain TCP on the same link.
func TestPipe(t *testing.T) {
	t.Parallel()
	for _, c := range pipeCases {
		t.Run(c.name, func(t *testing.T) {
			if !c.short {
				longFormOnly(t)
			}
			eachSeedInParallel(t, func(t *testing.T, seed uint64) { play(t, c.radio, 2+c.others, seed, c.script) })
		})
	}
}

func (c pipeCase) script(u *unit) {
	sender, receiver := u.members[0], u.members[1]
	u.requireArrival(firstMailLimit, u.writeTo(sender, receiver, routine)) // the file needs this conversation's key
	pings := startPinger(u.t, sender.host, receiver.host, 3*time.Second)

	start := time.Now()
	alone := u.flashesAlone(sender, receiver, c.flashEvery)
	u.t.Logf("alone: seconds of each FLASH: %s; %s", listDelays(alone), pings.summary(start))

	file := u.sendFile(sender, receiver, c.fileBytes)
	beside := u.flashesBeside(file, sender, receiver, c.flashEvery)
	u.t.Logf("beside the file: seconds of each FLASH: %s; %s", listDelays(beside), pings.summary(file.sent))
	u.logConnections("after the file")
	u.atMost("FLASH beside the file, p95", delays(beside).Percentile(95), u.timeAlone(alone)+maxDelayBehindFile)

	tcp, err := copyByTCP(u.t.Context(), sender.host, receiver.host, c.fileBytes, transferLimit)
	u.require(err)
	u.t.Logf("%d bytes: the file %s, plain TCP %s", c.fileBytes, seconds(file.delay()), seconds(tcp))
	u.atLeastPercent("the file's rate against plain TCP", percentOfRate(file.delay(), tcp), minPercentOfTCP)
}

// timeAlone returns the median, so that one late FLASH does not raise a limit that builds on it.
func (u *unit) timeAlone(alone []mail) time.Duration {
	const slowest = 2 * time.Second // three round trips of a satellite hop
	median := delays(alone).Percentile(50)
	u.atMost("FLASH alone, median", median, slowest)
	return median
}

// percentOfRate compares the rates of two transfers of the same size.
func percentOfRate(took, reference time.Duration) float64 {
	if took >= exercise.Never {
		return 0
	}
	return 100 * reference.Seconds() / took.Seconds()
}

// flashesAlone has two members write FLASH texts to the room in turn, and waits for them.
func (u *unit) flashesAlone(a, b *member, every time.Duration) (flashes []mail) {
	u.t.Helper()
	writers := []*member{a, b}
	for turn := range flashesAlone {
		flashes = append(flashes, u.writeToRoom(writers[turn%2], flash))
		u.pause(every)
	}
	u.requireArrival(drainLimit, flashes...)
	return flashes
}

// flashesBeside has two members write FLASH texts to the room in turn while a file is on its way,
// and waits for them. There is always at least one.
func (u *unit) flashesBeside(file mail, a, b *member, every time.Duration) (flashes []mail) {
	writers := []*member{a, b}
	for turn := 0; time.Since(file.sent) < transferLimit; turn++ {
		u.pause(every)
		if turn > 0 && file.arrived() {
			break
		}
		flashes = append(flashes, u.writeToRoom(writers[turn%2], flash))
	}
	u.expectArrival(drainLimit, append([]mail{file}, flashes...)...)
	return flashes
}
