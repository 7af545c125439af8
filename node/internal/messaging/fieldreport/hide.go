package fieldreport

import "strings"

const hiddenPosition = "withheld by policy"

// HidePosition removes the grid from a report that announces a CASEVAC marker, so that a reader
// from whom the marker is withheld still learns of the casualties. Other texts, which a person has
// written or confirmed, are returned unchanged.
func HidePosition(text string) string {
	r := parse(text)
	if r == nil || r.Marker == "" {
		return text
	}
	var out strings.Builder
	for line := range strings.Lines(text) {
		if m := answerLine().FindStringSubmatch(strings.TrimSpace(line)); m != nil && m[2] == locationLabel {
			at := strings.LastIndex(line, m[3])
			line = line[:at] + hiddenPosition + line[at+len(m[3]):]
		}
		out.WriteString(line)
	}
	return out.String()
}
