package content

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A Unit is what a device says of itself beside a live position. It travels in
// envelope.Inner.Beside, since readers from before take all that follows a location's fixed
// layout for its note:
//
//	track (1) battery (1) team and role (1: 4 bits each) then, if needed: type \n team \n role \n uid
type Unit struct {
	Track   uint8  // tells apart what one device reports of: a position replaces that of its track
	Battery uint8  // percent, 0 unknown
	Team    string // a colour
	Role    string
	Type    string // of CoT; empty is a friend on the ground
	UID     string `json:",omitempty"` // that a TAK client gives itself
}

// MaxUnitWord is the longest team, role and type, in bytes.
const MaxUnitWord = 40

// maxUID is the longest uid, in bytes. A Windows security identifier is longer than a word.
const maxUID = 64

// The teams and roles that have a number; others are spelt out.
var (
	unitTeams = []string{"", "White", "Yellow", "Orange", "Magenta", "Red", "Maroon", "Purple", "Dark Blue", "Blue", "Cyan", "Teal", "Green", "Dark Green", "Brown"}
	unitRoles = []string{"", "Team Member", "Team Lead", "HQ", "Sniper", "Medic", "Forward Observer", "RTO", "K9"}
)

// unitWord drops what is no word.
func unitWord(s string) string { return wordUpTo(s, MaxUnitWord) }

func wordUpTo(s string, limit int) string {
	if len(s) > limit || !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return ""
	}
	return s
}

// Encode makes the bytes; none for the zero Unit. What does not fit is left out: a position
// goes in any case.
func (u Unit) Encode() []byte {
	if u == (Unit{}) {
		return nil
	}
	number := func(list []string, s string) (byte, string) {
		if i := slices.Index(list, s); i >= 0 {
			return byte(i), ""
		}
		return 0, unitWord(s)
	}
	team, teamWord := number(unitTeams, u.Team)
	role, roleWord := number(unitRoles, u.Role)
	return append([]byte{u.Track, min(u.Battery, 100), team<<4 | role}, strings.TrimRight(unitWord(u.Type)+"\n"+teamWord+"\n"+roleWord+"\n"+wordUpTo(u.UID, maxUID), "\n")...)
}

// ParseUnit reads what it can, and takes the rest for unknown.
func ParseUnit(b []byte) (u Unit) {
	if len(b) < 3 {
		return u
	}
	words := append(strings.SplitN(string(b[3:]), "\n", 5), "", "", "")
	word := func(list []string, n byte, spelt string) string {
		if n > 0 && int(n) < len(list) {
			return list[n]
		}
		return unitWord(spelt)
	}
	return Unit{Track: b[0], Battery: min(b[1], 100), Type: unitWord(words[0]), Team: word(unitTeams, b[2]>>4, words[1]), Role: word(unitRoles, b[2]&15, words[2]), UID: wordUpTo(words[3], maxUID)}
}
