package history

import "outrider/mesh/identity"

// AwaitsFetch tells whether the author of a received row wants to hear that a client has it.
// Among items only emergencies are worth the airtime.
func (r *Record) AwaitsFetch() bool {
	switch {
	case r.Out || r.Fetched || r.Gone || r.Copied || r.Unverified || r.Arch != nil || r.Sealed == nil:
		return false
	case r.Item != nil:
		return r.Item.Personal && len(r.Item.Body) > 0
	}
	return !r.Remark() && !r.Live()
}

// FetchedBy tells, for each of a sent message's People, whether a client of theirs has it.
func (r *Record) FetchedBy() map[identity.UserID]bool {
	by := make(map[identity.UserID]bool, len(r.Devices))
	for _, d := range r.Devices {
		if !d.Own {
			by[d.User] = by[d.User] || r.CompleteOn(d) && (d.Fetched || d.Read)
		}
	}
	return by
}

// AllFetched tells whether everybody whom a message is for has it on a client.
func (r *Record) AllFetched() bool {
	by := r.FetchedBy()
	for _, fetched := range by {
		if !fetched {
			return false
		}
	}
	return len(by) > 0
}
