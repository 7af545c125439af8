package atak

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"outrider/atak/depot"
	"outrider/atak/internal/marti"
	"outrider/atak/mission"
	"outrider/atak/pki"
	"outrider/mesh/lazyregexp"
)

// A Video is a camera that a client may play by RTSP.
type Video struct {
	Name           string         // also the RTSP path
	Addr           netip.AddrPort // an unspecified address means the one at which the client reaches the bridge
	User, Password string
}

// VideoAccounts are [Accounts] that have cameras.
type VideoAccounts interface {
	// Videos lists the cameras that the holder of a certificate may watch.
	Videos(Credential) ([]Video, error)
}

// videoTimeout is how long a player waits for a camera's picture, in milliseconds.
const videoTimeout = "12000"

// videoSpace is the item space of video aliases. The key is the uid, and the body a marti.Video as JSON.
const videoSpace = "video/alias"

// cameraUID matches the uid of a camera of any node.
var cameraUID = lazyregexp.New(`^Outrider-[0-9a-f]{8}-`)

var errCamera = &mission.Refusal{Status: http.StatusForbidden, Text: "a node's camera cannot be shared or changed here, and its address has your own password; others find it in their own list"}

// cameras lists the node's cameras, with the passwords of the request's certificate.
func (s *Server) cameras(r *http.Request) ([]Video, error) {
	accounts, ok := s.cfg.Accounts.(VideoAccounts)
	if !ok {
		return nil, nil
	}
	cred, err := pki.CredentialOf(r.TLS.PeerCertificates[0])
	if err != nil {
		return nil, err
	}
	return accounts.Videos(cred)
}

func (s *Server) cameraAlias(r *http.Request, v Video) marti.Video {
	host := v.Addr.Addr().String()
	if v.Addr.Addr().IsUnspecified() {
		host = (&url.URL{Host: r.Host}).Hostname()
	}
	address := url.URL{Scheme: "rtsp", User: url.UserPassword(v.User, v.Password), Host: net.JoinHostPort(host, strconv.Itoa(int(v.Addr.Port()))), Path: "/" + v.Name}
	uid := s.tag + "-" + v.Name
	return marti.Video{UID: uid, Active: true, Alias: v.Name, Feeds: []marti.Feed{{
		UID: uid, Active: true, Alias: v.Name, URL: address.String(), RoverPort: "-1", IgnoreKLV: "false", Timeout: videoTimeout, Buffer: "-1", TCP: "1",
	}}}
}

// videos lists the cameras, and the newest version of each alias in the user's rooms.
func (s *Server) videos(r *http.Request, store mission.Store) ([]marti.Video, error) {
	cameras, err := s.cameras(r)
	if err != nil {
		return nil, err
	}
	videos := []marti.Video{}
	for _, v := range cameras {
		videos = append(videos, s.cameraAlias(r, v))
	}
	items, err := store.Items(r.Context(), videoSpace)
	seen := map[string]bool{}
	for _, it := range slices.Backward(items) {
		var v marti.Video
		if json.Unmarshal(it.Body, &v) == nil && v.Check() == nil && v.UID == it.Key && !seen[v.UID] && !cameraUID().MatchString(v.UID) {
			seen[v.UID] = true
			videos = append(videos, v)
		}
	}
	return videos, err
}

func (s *Server) videoListXML(w http.ResponseWriter, r *http.Request, us *userSession) error {
	videos, err := s.videos(r, us.files)
	if err != nil {
		return err
	}
	b, err := marti.VideosXML(videos)
	if err != nil {
		return err
	}
	return depot.WriteText(w, "application/xml", string(b))
}

func (s *Server) videoList(w http.ResponseWriter, r *http.Request, us *userSession) error {
	videos, err := s.videos(r, us.files)
	if err != nil {
		return err
	}
	if protocol := marti.QueryOf(r).Get("protocol"); protocol != "" {
		for i, v := range videos {
			videos[i].Feeds = slices.DeleteFunc(v.Feeds, func(f marti.Feed) bool { return !strings.EqualFold(f.Protocol(), protocol) })
		}
		videos = slices.DeleteFunc(videos, func(v marti.Video) bool { return len(v.Feeds) == 0 })
	}
	return depot.WriteJSON(w, "application/json", map[string]any{"videoConnections": videos})
}

func (s *Server) videoByUID(w http.ResponseWriter, r *http.Request, us *userSession) error {
	videos, err := s.videos(r, us.files)
	if i := slices.IndexFunc(videos, func(v marti.Video) bool { return v.UID == r.PathValue("uid") }); i >= 0 {
		return depot.WriteJSON(w, "application/json", videos[i])
	}
	return cmp.Or(err, ErrNotFound)
}

func (s *Server) addVideosXML(_ http.ResponseWriter, r *http.Request, us *userSession) error {
	body, err := marti.ReadBody(r.Body)
	if err != nil {
		return err
	}
	videos, err := marti.ParseVideosXML(body)
	if err == nil {
		err = s.storeVideos(r, us.files, videos)
	}
	if statusOf(err) != 0 { // ATAK does not show the response
		us.files.Tell("Your video alias was not stored: " + err.Error() + ".")
	}
	return err
}

func (s *Server) addVideos(_ http.ResponseWriter, r *http.Request, us *userSession) error {
	var in struct{ VideoConnections []marti.Video }
	if err := marti.ReadJSON(r.Body, &in); err != nil {
		return err
	}
	return s.storeVideos(r, us.files, in.VideoConnections)
}

func (s *Server) replaceVideo(_ http.ResponseWriter, r *http.Request, us *userSession) error {
	var v marti.Video
	if err := marti.ReadJSON(r.Body, &v); err != nil {
		return err
	}
	v.UID = r.PathValue("uid")
	if rooms, err := videoRooms(r.Context(), us.files, v.UID); len(rooms) == 0 {
		return cmp.Or(err, ErrNotFound)
	}
	return s.storeVideos(r, us.files, []marti.Video{v})
}

func deleteVideo(_ http.ResponseWriter, r *http.Request, us *userSession) error {
	rooms, err := videoRooms(r.Context(), us.files, r.PathValue("uid"))
	if len(rooms) == 0 {
		return cmp.Or(err, ErrNotFound)
	}
	return putVideo(r.Context(), us.files, rooms, r.PathValue("uid"), nil)
}

// videoRooms returns the ids of the rooms that have an alias.
func videoRooms(ctx context.Context, store mission.Store, uid string) (rooms []string, err error) {
	if cameraUID().MatchString(uid) {
		return nil, errCamera
	}
	items, err := store.Items(ctx, videoSpace)
	for _, it := range items {
		if it.Key == uid && len(it.Body) > 0 {
			rooms = append(rooms, it.In)
		}
	}
	return rooms, err
}

func putVideo(ctx context.Context, store mission.Store, rooms []string, uid string, body []byte) (err error) {
	for _, in := range rooms {
		err = cmp.Or(err, store.Put(ctx, mission.Item{In: in, Space: videoSpace, Key: uid, Body: body}))
	}
	return err
}

// storeVideos checks all aliases, and then stores them.
func (s *Server) storeVideos(r *http.Request, host *fileHost, videos []marti.Video) error {
	cameras, err := s.cameras(r)
	if err = cmp.Or(err, marti.CheckVideos(videos)); err != nil {
		return err
	}
	hasPassword := func(f marti.Feed) bool {
		return slices.ContainsFunc(cameras, func(c Video) bool { return c.Password != "" && strings.Contains(f.URL, c.Password) })
	}
	for _, v := range videos {
		if cameraUID().MatchString(v.UID) || slices.ContainsFunc(v.Feeds, hasPassword) {
			return errCamera
		}
	}
	for _, v := range videos {
		if err := storeVideo(r.Context(), host, v, marti.QueryOf(r).Groups()); err != nil {
			return err
		}
	}
	return nil
}

// storeVideo stores an alias in the named groups and no others. Without names, a known alias stays
// in its rooms.
func storeVideo(ctx context.Context, host *fileHost, v marti.Video, names []string) error {
	old, err := videoRooms(ctx, host, v.UID)
	if err != nil {
		return err
	}
	body, _ := json.Marshal(v) // strings and integers always encode
	if len(old) > 0 && len(names) == 0 {
		return putVideo(ctx, host, old, v.UID, body)
	}
	groups, err := host.Directory().Groups(ctx)
	if err == nil {
		groups, err = marti.Audience(groups, names)
	}
	if err != nil {
		return err
	}
	var rooms []string
	for _, g := range groups {
		rooms = append(rooms, g.In)
	}
	if err := putVideo(ctx, host, rooms, v.UID, body); err != nil {
		return err
	}
	return putVideo(ctx, host, slices.DeleteFunc(old, func(in string) bool { return slices.Contains(rooms, in) }), v.UID, nil)
}
