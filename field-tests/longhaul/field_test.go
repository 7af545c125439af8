//go:build field

package longhaul

// These trials need a machine that does nothing else. The link to the core runs empty once a minute,
// which takes most of the margin of the file's share. At 256 kb/s a federation gateway's leaf takes
// 0.5 s, which leaves FLASH a margin of 0.1 s.
func init() {
	trials = append(trials,
		trial{"core", toCore, narrow},
		trial{"core", toCore, satellite},
		trial{"federation", toFederation, narrow},
	)
}
