package mail

import "outrider/mesh/blob"

// Carries reports whether the agent has all of a blob that a bundle names. Chat then leaves its deletion to the agent.
func (p *Post) Carries(root blob.Root) bool {
	missing, named := p.d.Agent.Lacks(root)
	return named && len(missing) == 0
}
