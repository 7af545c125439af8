package doctor

// Admins describes the network's admins and keys, as input to Advise.
type Admins struct {
	RootHere    bool // the network's root key is stored in this data directory
	Here        bool // the running node reports that it holds an admin key
	Full        int  // number of admins who have all roles and have not been removed
	SecretStale bool // a revoked user or node may know the newest network secret
}

// Advice is the severity of the findings that Advise returns, and of states that are normal
// without infrastructure, such as having no time server or no link yet.
const Advice Severity = "advice"

// Advise reports single points of failure in the network's administration. The node itself is
// healthy, so these findings are only advice, and a script need not act on them.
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
