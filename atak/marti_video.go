package atak

import (
	"encoding/xml"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"outrider/atak/depot"
	"outrider/atak/mission"
	"outrider/atak/pki"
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

// videoTimeout is how long a player waits for a picture, in milliseconds.
const videoTimeout = 12_000

// A videoFeed is an entry of the XML list.
type videoFeed struct {
	ID        int    `xml:"id"`
	UID       string `xml:"uid"`
	Active    bool   `xml:"active"`
	Alias     string `xml:"alias"`
	Protocol  string `xml:"protocol"`
	Address   string `xml:"address"` // ATAK takes the credentials from it
	Port      uint16 `xml:"port"`
	Path      string `xml:"path"`
	RoverPort int    `xml:"roverPort"`
	IgnoreKLV bool   `xml:"ignoreEmbeddedKLV"`
	Buffer    int    `xml:"buffer"`
	Timeout   int    `xml:"timeout"`
	TCP       int    `xml:"rtspReliable"`
}

// connection returns the feed as an entry of the JSON list.
func (f videoFeed) connection() map[string]any {
	return map[string]any{"uuid": f.UID, "active": true, "alias": f.Alias, "thumbnail": "", "classification": "", "feeds": []map[string]any{{
		"uuid": f.UID, "active": true, "alias": f.Alias, "url": "rtsp://" + f.Address + ":" + strconv.Itoa(int(f.Port)) + f.Path, "order": 0,
		"macAddress": "", "roverPort": "-1", "ignoreEmbeddedKLV": "false", "source": "", "networkTimeout": strconv.Itoa(f.Timeout), "bufferTime": "-1", "rtspReliable": "1",
	}}}
}

func (s *Server) videoFeeds(r *http.Request) (feeds []videoFeed, err error) {
	accounts, ok := s.cfg.Accounts.(VideoAccounts)
	if !ok {
		return nil, nil
	}
	cred, err := pki.CredentialOf(r.TLS.PeerCertificates[0])
	if err != nil {
		return nil, err
	}
	videos, err := accounts.Videos(cred)
	for i, v := range videos {
		host := v.Addr.Addr().String()
		if v.Addr.Addr().IsUnspecified() {
			host = (&url.URL{Host: r.Host}).Hostname()
		}
		feeds = append(feeds, videoFeed{
			ID: i + 1, UID: s.tag + "-" + v.Name, Active: true, Alias: v.Name, Protocol: "rtsp", Port: v.Addr.Port(), Path: "/" + v.Name,
			Address:   url.UserPassword(v.User, v.Password).String() + "@" + strings.TrimSuffix(net.JoinHostPort(host, ""), ":"),
			RoverPort: -1, Buffer: -1, Timeout: videoTimeout, TCP: 1,
		})
	}
	return feeds, err
}

func (s *Server) videoListXML(w http.ResponseWriter, r *http.Request, _ *userSession) error {
	feeds, err := s.videoFeeds(r)
	if err != nil {
		return err
	}
	b, err := xml.Marshal(struct {
		XMLName xml.Name    `xml:"videoConnections"`
		Feeds   []videoFeed `xml:"feed"`
	}{Feeds: feeds})
	if err != nil {
		return err
	}
	return depot.WriteText(w, "application/xml", xml.Header+string(b))
}

func (s *Server) videoList(w http.ResponseWriter, r *http.Request, _ *userSession) error {
	feeds, err := s.videoFeeds(r)
	if err != nil {
		return err
	}
	rows := []map[string]any{}
	for _, f := range feeds {
		rows = append(rows, f.connection())
	}
	return depot.WriteJSON(w, "application/json", map[string]any{"videoConnections": rows})
}

func (s *Server) videoByUID(w http.ResponseWriter, r *http.Request, _ *userSession) error {
	feeds, err := s.videoFeeds(r)
	if err != nil {
		return err
	}
	for _, f := range feeds {
		if f.UID == r.PathValue("uid") {
			return depot.WriteJSON(w, "application/json", f.connection())
		}
	}
	return ErrNotFound
}

func refuseVideoAlias(_ http.ResponseWriter, _ *http.Request, us *userSession) error {
	const text = "Your video alias was not stored: the server lists only this node's cameras. Send the alias to a contact, or ask the node's operator to add a camera."
	us.files.Tell(text)
	return &mission.Refusal{Status: http.StatusForbidden, Text: text}
}
