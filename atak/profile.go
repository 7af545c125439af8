package atak

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"outrider/atak/pki"
	"outrider/offline/typed"
)

// Managed is a [User] whose clients get a device profile.
type Managed interface {
	Profile() (pki.Profile, error)
	// Channels returns the titles of the default rooms whose channels should be on, and whether the
	// public channel should be. If it selects none, the choice is left to the user.
	Channels() (titles []string, public bool)
	// Tile returns a tile of one of the profile's maps, or ErrNotFound.
	Tile(name string, z, x, y int) (image io.ReadCloser, mediaType string, err error)
}

const tileRoute = "GET " + pki.TilePath + "{map}/{z}/{x}/{y}"

// deviceProfile answers the request that ATAK makes after each connect.
func (s *Server) deviceProfile(w http.ResponseWriter, r *http.Request, us *userSession) error {
	user, ok := us.user.(Managed)
	if !ok {
		return noContent(w, r, us)
	}
	profile, err := user.Profile()
	if err != nil {
		return err
	}
	if err := s.presetChannels(r.Context(), us); err != nil {
		return err
	}
	at := url.URL{Host: r.Host}
	port, err := strconv.ParseUint(at.Port(), 10, 16)
	if err != nil {
		port = 443
	}
	pkg, err := s.cfg.CA.ProfilePackage(profile, at.Hostname(), uint16(port))
	if err != nil {
		return err
	}
	query := r.URL.Query()
	if s.profiles.has(r.TLS.PeerCertificates[0].SerialNumber.String()+" "+query.Get("clientUid"), pkg, query.Get("syncSecago")) {
		return noContent(w, r, us)
	}
	w.Header().Set("Content-Type", "application/zip")
	w.Header().Set("Content-Disposition", `attachment; filename="profile.zip"`)
	_, _ = w.Write(pkg) // a client that is gone asks again
	return nil
}

const maxServedProfiles = 1024

// servedProfiles remembers each device's last profile. If an entry is forgotten, the device imports
// the profile once more.
type servedProfiles struct {
	mu sync.Mutex
	by map[[32]byte]servedProfile
}

type servedProfile struct {
	hash  [32]byte
	since time.Time
}

// has reports whether a device already has this profile: its last successful request, secondsAgo
// seconds ago, came after the profile was first sent to it. A lost response is therefore repeated.
func (p *servedProfiles) has(device string, profile []byte, secondsAgo string) bool {
	key, hash := sha256.Sum256([]byte(device)), sha256.Sum256(profile)
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := p.by[key]; last.hash == hash {
		ago, err := strconv.ParseUint(secondsAgo, 10, 31)
		return err == nil && time.Duration(ago)*time.Second <= time.Since(last.since)
	}
	if p.by == nil || len(p.by) == maxServedProfiles {
		p.by = map[[32]byte]servedProfile{}
	}
	p.by[key] = servedProfile{hash, time.Now()}
	return false
}

func mapTile(w http.ResponseWriter, r *http.Request, us *userSession) error {
	user, ok := us.user.(Managed)
	z, errZ := strconv.Atoi(r.PathValue("z"))
	x, errX := strconv.Atoi(r.PathValue("x"))
	y, errY := strconv.Atoi(r.PathValue("y"))
	if !ok || errZ != nil || errX != nil || errY != nil {
		return ErrNotFound
	}
	w.Header().Del("Connection") // keep alive: a screen has dozens of tiles, and a handshake costs more than a tile
	image, mediaType, err := user.Tile(r.PathValue("map"), z, x, y)
	if err != nil {
		return err
	}
	defer image.Close()
	w.Header().Set("Content-Type", mediaType)
	if _, err := io.Copy(w, image); err != nil {
		panic(http.ErrAbortHandler) // half a tile must not be cached as a whole one
	}
	return nil
}

// presetKey is the prefix of the entries in a user's channel selection that record the policy's
// selection.
const presetKey = "preset "

// presetChannels applies the policy's selection once after each change of it; in between, the
// user chooses. Only default rooms count, since anybody can give another room the same title.
func (s *Server) presetChannels(ctx context.Context, us *userSession) error {
	user, ok := us.user.(Managed)
	if !ok {
		return nil
	}
	groups, err := us.groupIndex.all(ctx)
	if err != nil {
		return err
	}
	titles, public := user.Channels()
	var on []ConversationID
	if public {
		on = append(on, "")
	}
	for _, g := range groups {
		if g.Inside && g.Default && slices.ContainsFunc(titles, func(t string) bool { return typed.SameName(t, g.Title) }) {
			on = append(on, channelOf(g))
		}
	}
	slices.Sort(on)
	selection, choices := presetKey+fmt.Sprintf("%q", on), &us.groupIndex.made.off
	applied, _ := choices.get(selection)
	if had, _ := choices.get(presetKey); applied || !had && on == nil {
		return nil
	}
	err = choices.edit(func(off map[string]bool) {
		clear(off)
		if on == nil {
			return
		}
		off[presetKey] = true
		off[selection] = true
		off[""] = !slices.Contains(on, "")
		for _, g := range groups {
			off[string(channelOf(g))] = !slices.Contains(on, channelOf(g))
		}
	})
	if err != nil {
		return err
	}
	for _, c := range us.clients.all() {
		c.show(s.channelsChangedEvent())
	}
	return nil
}

func channelOf(g Group) ConversationID {
	if g.Everybody {
		return ""
	}
	return g.In
}
