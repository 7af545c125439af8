package tak

import (
	"cmp"
	"errors"
	"io"
	"slices"

	"outrider/atak"
	"outrider/atak/pki"
	"outrider/mesh/identity"
	"outrider/node/maps"
	"outrider/offline/policy"
)

var _ atak.Managed = (*account)(nil)

func (b *Bridge) options(user identity.UserID) policy.Switches {
	if b.node.Options == nil {
		return policy.Allowed
	}
	return b.node.Options(user)
}

func (b *Bridge) offersMaps(s policy.Switches) bool {
	return b.node.Maps != nil && s.Location && !s.NoMap && !s.NoTAKMaps
}

// profile returns the device profile that results from the user's policies and this node's maps.
func (b *Bridge) profile(user identity.UserID) (pki.Profile, error) {
	s := b.options(user)
	who, _ := b.node.Roster.User(user)
	p := pki.Profile{Callsign: s.Callsign(who.Name), Team: s.TAKTeam, Role: s.TAKRole}
	for _, pref := range s.Preferences() {
		p.Preferences = append(p.Preferences, pki.Preference(pref))
	}
	if !b.offersMaps(s) {
		return p, nil
	}
	list, err := b.node.Maps.List()
	for _, m := range list {
		if m.Problem == nil && m.Format != "" {
			p.Maps = append(p.Maps, pki.MapSource{Name: m.Name, Format: m.Format, MinZoom: m.MinZoom, MaxZoom: m.MaxZoom})
		}
	}
	return p, err
}

// enrolmentProfile returns a new client's first profile. Only this one defaults the callsign to the
// user's name.
func (b *Bridge) enrolmentProfile(g grant, host string) ([]byte, error) {
	if err := b.permitted(g.user); err != nil {
		return nil, err
	}
	p, _ := b.profile(g.user) // maps that cannot be listed come with a later profile
	p.Callsign = cmp.Or(p.Callsign, g.name)
	_, https := b.node.Settings.ATAKAddrs()
	return b.ca.ProfilePackage(p, host, https.Port())
}

func (u *account) Profile() (pki.Profile, error) { return u.bridge.profile(u.id) }

func (u *account) Channels() (titles []string, public bool) {
	titles = policy.SplitLines(u.bridge.options(u.id).TAKChannels)
	public = slices.Contains(titles, policy.Public)
	return slices.DeleteFunc(titles, func(t string) bool { return t == policy.Public }), public
}

func (u *account) Tile(name string, z, x, y int) (io.ReadCloser, string, error) {
	if !u.bridge.offersMaps(u.bridge.options(u.id)) {
		return nil, "", atak.ErrNotFound
	}
	image, mediaType, err := u.bridge.node.Maps.Tile(name, z, x, y)
	if errors.Is(err, maps.ErrNotFound) || errors.Is(err, maps.ErrNoTile) || errors.Is(err, maps.ErrNotMap) {
		err = atak.ErrNotFound
	}
	return image, mediaType, err
}
