package doctor

// Admins is what is known of who may decide in the network.
type Admins struct {
	RootHere    bool // the root key lies in the folder
	Here        bool // a running node says that an admin's key lies on it
	Full        int  // admins who may do everything and are not removed
	SecretStale bool
}

// Advice is the severity of what Advise tells.
const Advice Severity = "advice"

// Advise tells what leaves the whole network open to one mishap. The box is sound all
// the same, so none of it is a finding that a script has to act on.
func Advise(a Admins) []Finding {
	out := []Finding{}
	advise := func(when bool, id, sentence, cure string) {
		if when {
			out = append(out, Finding{ID: id, Severity: Advice, Sentence: sentence, Cure: cure})
		}
	}
	advise(a.RootHere, "no-sheet", "The network's root key is on this node, and no recovery sheet was confirmed: it is lost with the node, and whoever captures node and password owns the network.",
		"Run `outrider admin sheet`, and keep the sheet away from every node.")
	advise(a.Here && a.Full < 2, "one-admin", "The network has one full admin at most: while that node is away, nobody can be revoked.",
		"Run `outrider admin add` on a second node, with the network's recovery phrase.")
	advise(a.Here && a.SecretStale, "secret-stale", "Admins made changes while partitioned from each other, and a revoked user or node may have the newest network secret.",
		"Run `outrider admit renew` on a full admin's node: it rotates the secret.")
	return out
}
