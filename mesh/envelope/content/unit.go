package content

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A Unit holds the TAK attributes that a device sends with a live position. It travels in
// envelope.Inner.Beside, because older readers treat everything after a location's fixed layout
// as its note. The encoding, with sizes in bytes, is:
//
//	track (1) battery (1) team and role (1: 4 bits each) then, if needed: type \n team \n role \n uid
type Unit struct {
	Track   uint8  // distinguishes the objects that one device reports; a position replaces the previous one of its track
	Battery uint8  // percent; 0 if unknown
	Team    string // a colour
	Role    string
	Type    string // Cursor-on-Target type; empty means a friendly ground unit
	UID     string `json:",omitempty"` // the TAK client's own identifier
}

// MaxUnitWord is the longest team, role and type, in bytes.
const MaxUnitWord = 40

// maxUID is the longest UID, in bytes. A Windows security identifier exceeds MaxUnitWord.
const maxUID = 64

// The teams and roles that have a number; others are spelt out.
var (
	unitTeams = []string{"", "White", "Yellow", "Orange", "Magenta", "Red", "Maroon", "Purple", "Dark Blue", "Blue", "Cyan", "Teal", "Green", "Dark Green", "Brown"}
	unitRoles = []string{"", "Team Member", "Team Lead", "HQ", "Sniper", "Medic", "Forward Observer", "RTO", "K9"}
)

// unitWord returns s, or "" if s is too long, is not UTF-8 or contains control characters.
func unitWord(s string) string { return wordUpTo(s, MaxUnitWord) }

func wordUpTo(s string, limit int) string {
	if len(s) > limit || !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return ""
	}
	return s
}

// Encode returns the encoding, or nil for the zero Unit. It omits invalid fields, so that the
// position can always be sent.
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

// ParseUnit decodes a Unit. Fields that are missing or invalid stay zero.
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
