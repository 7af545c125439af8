package prekey

import "time"

// A device that was restored from a backup would reuse prekey numbers. Its numbering therefore
// jumps to a value that nobody can have seen: the time of the restore in minutes since 2020,
// times 64. Other devices can tell from the number that it was restored, and when.

const (
	// restoreShift leaves room for a year of weekly prekeys after each restore.
	restoreShift = 6
	// firstRestore is the lowest restore time, in minutes since 2020. The prekey numbers that
	// it yields are far above those reached by counting weekly prekeys from 1.
	firstRestore = 1 << 18
)

var restoreEra = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// RestoredAt returns when a device was last restored from a backup, in minutes since 2020,
// given the number of its newest prekey. 0 means never. The result also grows by one after a
// year of prekeys, so only a larger increase indicates another restore.
func RestoredAt(number uint32) uint32 {
	if r := number &^ ReplyBit >> restoreShift; r >= firstRestore {
		return r
	}
	return 0
}

// RestoreTime converts a result of RestoredAt to a time.
func RestoreTime(at uint32) time.Time { return restoreEra.Add(time.Duration(at) * time.Minute) }

// StartOver creates new prekeys after the device was restored from a backup at the given time.
// highestSeen is the highest number of its prekeys known to any node. The prekeys are durable
// when StartOver returns.
func (ps *Own) StartOver(at time.Time, highestSeen uint32) error {
	start := max(
		int64(at.Sub(restoreEra)/time.Minute), firstRestore, int64(highestSeen>>restoreShift)+2,
		int64(ps.next>>restoreShift)+2, int64(ps.nextReply>>restoreShift)+2,
	)
	ps.next = uint32(min(start, ReplyBit>>restoreShift-1)) << restoreShift
	ps.nextReply = ps.next
	now := ps.now().Truncate(time.Minute)
	return ps.add(now, now, now.Add(Life))
}

// Next returns the number of the next prekey.
func (ps *Own) Next() uint32 { return ps.next }
