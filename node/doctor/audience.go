package doctor

import "slices"

// Split separates faults and warnings from advice. Neither result is nil.
func Split(all []Finding) (problems, advice []Finding) {
	problems, advice = []Finding{}, []Finding{}
	for _, f := range all {
		if f.Severity == Advice {
			advice = append(advice, f)
		} else {
			problems = append(problems, f)
		}
	}
	return problems, advice
}

// ForAdmins returns the findings that belong in a node's report, where each asks for an admin's
// attention. It leaves out advice, the processor's speed, and silent peers: by the time
// that a report arrives, its node has had a contact.
func ForAdmins(all []Finding) []Finding {
	problems, _ := Split(all)
	localOnly := []string{"cpu-no-aes", "peers-silent"}
	return slices.DeleteFunc(problems, func(f Finding) bool { return slices.Contains(localOnly, f.ID) })
}
