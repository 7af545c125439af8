package nettime

import "time"

// The vote.
const (
	// tolerance is how far apart two clocks may be and still agree. Phones without a network
	// drift by about that much in a few weeks.
	tolerance = 2 * time.Minute
	// deadBand is the largest error that is not corrected. Bundles count their age in seconds.
	deadBand = 2 * time.Second
	// goal is the largest error of the shown time that a node accepts without measuring again.
	goal = 5 * time.Second
	// maxLead is how far one ordinary member can move the shown time ahead: a year in storage.
	maxLead = 400 * 24 * time.Hour
	// maxJump is the largest step of NTP or GPS that a node passes on without confirmation.
	maxJump = time.Hour
	// floorSlack is how far a reading may be below the clock's floor, which is only so exact.
	floorSlack = time.Hour
	// readingLife is how long a reading counts, unless the node follows it.
	readingLife = 24 * time.Hour
	// maxReadings bounds the readings of other nodes, and those of phones.
	maxReadings = 32
)

// The exchange.
const (
	// noteLife is the lifetime of a note's bundle.
	noteLife = 10 * time.Minute
	// refreshEvery is how often a node measures another's clock again. A crystal that is off by
	// 50 ppm drifts by 2 s in that time.
	refreshEvery = 12 * time.Hour
	// searchEvery is how often a node without any source asks the same neighbour.
	searchEvery = time.Hour
	// minTurn is the least time for each member in the window over which answers are spread.
	minTurn = 250 * time.Millisecond
	// turnBytes is the airtime of one member's turn on a slow channel: about two notes.
	turnBytes = 400
	// queueWindows is how many such windows a note may wait in the queues of a busy channel.
	queueWindows = 10
	// patience is how long a node waits for answers before it asks again, beside their spread.
	patience = 8 * time.Second
	// maxRetries bounds the repetitions of a measurement that missed the goal.
	maxRetries = 3
	// maxHeard bounds the remembered notes of other nodes.
	maxHeard = 256

	// Whatever others send, a node's notes and the questions among them stay within these rates.
	noteBurst, noteEvery         = 8, 20 * time.Second
	questionBurst, questionEvery = 6, 10 * time.Minute
)
