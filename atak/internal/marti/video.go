package marti

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"net/url"
	"strconv"
	"strings"
	"unicode"
)

// Limits of video aliases.
const (
	maxVideos     = 64      // in one request
	maxVideoBytes = 8 << 10 // of one alias as JSON
	maxVideoUID   = 255     // bytes
)

// A Video is a video alias: a name for the addresses of some streams.
type Video struct {
	UID            string `json:"uuid"`
	Active         bool   `json:"active"`
	Alias          string `json:"alias"`
	Thumbnail      string `json:"thumbnail"`
	Classification string `json:"classification"`
	Feeds          []Feed `json:"feeds"`
}

// A Feed is one stream of a Video.
type Feed struct {
	UID            string `json:"uuid" xml:"uid"`
	Active         bool   `json:"active" xml:"active"`
	Alias          string `json:"alias" xml:"alias"`
	URL            string `json:"url" xml:"-"`
	Order          int    `json:"order" xml:"-"`
	MAC            string `json:"macAddress" xml:"preferredMacAddress,omitempty"`
	RoverPort      string `json:"roverPort" xml:"roverPort,omitempty"`
	IgnoreKLV      string `json:"ignoreEmbeddedKLV" xml:"ignoreEmbeddedKLV,omitempty"`
	Source         string `json:"source" xml:"source,omitempty"`
	Timeout        string `json:"networkTimeout" xml:"timeout,omitempty"` // milliseconds
	Buffer         string `json:"bufferTime" xml:"buffer,omitempty"`      // milliseconds
	TCP            string `json:"rtspReliable" xml:"rtspReliable,omitempty"`
	Thumbnail      string `json:"thumbnail" xml:"thumbnail,omitempty"`
	Classification string `json:"classification" xml:"classification,omitempty"`
	Latitude       string `json:"latitude" xml:"latitude,omitempty"`
	Longitude      string `json:"longitude" xml:"longitude,omitempty"`
	FOV            string `json:"fov" xml:"fov,omitempty"`
	Heading        string `json:"heading" xml:"heading,omitempty"`
	Range          string `json:"range" xml:"range,omitempty"`
	Width          *int   `json:"width" xml:"-"`
	Height         *int   `json:"height" xml:"-"`
	Bitrate        *int   `json:"bitrate" xml:"-"`
}

// Check refuses an alias that other clients could not use.
func (v Video) Check() error {
	b, _ := json.Marshal(v) // strings and integers always encode
	switch {
	case v.UID == "" || len(v.UID) > maxVideoUID || strings.ContainsFunc(v.UID, unicode.IsControl):
		return invalid("a video alias needs a uid of 1 to %d bytes", maxVideoUID)
	case len(b) > maxVideoBytes:
		return invalid("a video alias takes %d bytes", maxVideoBytes)
	}
	for _, f := range v.Feeds {
		if protocol := f.Protocol(); protocol == "" || protocol == "file" || protocol == "dir" {
			return Invalid("a video alias needs the address of a network stream, such as rtsp://host/path")
		}
	}
	return nil
}

// CheckVideos checks the aliases of one request.
func CheckVideos(videos []Video) error {
	if len(videos) == 0 || len(videos) > maxVideos {
		return invalid("a request stores 1 to %d video aliases", maxVideos)
	}
	for _, v := range videos {
		if err := v.Check(); err != nil {
			return err
		}
	}
	return nil
}

// Protocol returns the scheme of the feed's URL, or "" if the URL is invalid.
func (f Feed) Protocol() string {
	u, err := url.Parse(f.URL)
	if err != nil || u.Opaque != "" {
		return ""
	}
	return u.Scheme
}

// feedXML is a Feed as /Marti/vcm has it, with the URL in parts.
type feedXML struct {
	ID int `xml:"id"`
	Feed
	Scheme  string `xml:"protocol"`
	Address string `xml:"address"` // ATAK takes the credentials from it
	Port    int    `xml:"port"`    // -1 if there is none
	Path    string `xml:"path"`
}

type videosXML struct {
	XMLName xml.Name  `xml:"videoConnections"`
	Feeds   []feedXML `xml:"feed"`
}

func (f feedXML) url() string {
	if f.Scheme == "raw" || strings.Contains(f.Address, "://") {
		return f.Address
	}
	address := f.Scheme + "://" + f.Address
	if f.Port > 0 {
		address += ":" + strconv.Itoa(f.Port)
	}
	if f.Path != "" && f.Path[0] != '/' && f.Path[0] != '?' {
		address += "/"
	}
	return address + f.Path
}

// ParseVideosXML parses the list that ATAK uploads. Each feed becomes one alias.
func ParseVideosXML(b []byte) (videos []Video, err error) {
	var list videosXML
	if xml.Unmarshal(b, &list) != nil {
		return nil, Invalid("the body is not a list of videoConnections in XML")
	}
	for _, f := range list.Feeds {
		f.URL = f.url()
		f.Active = true
		videos = append(videos, Video{UID: f.UID, Active: true, Alias: f.Alias, Feeds: []Feed{f.Feed}})
	}
	return videos, nil
}

// VideosXML returns the list that ATAK downloads.
func VideosXML(videos []Video) ([]byte, error) {
	var list videosXML
	for _, v := range videos {
		for _, f := range v.Feeds {
			row := splitURL(f)
			row.ID = len(list.Feeds) + 1
			row.UID, row.Alias = cmp.Or(f.UID, v.UID), cmp.Or(f.Alias, v.Alias, v.UID) // ATAK skips a feed without them
			list.Feeds = append(list.Feeds, row)
		}
	}
	b, err := xml.Marshal(list)
	return append([]byte(xml.Header), b...), err
}

func splitURL(f Feed) feedXML {
	u, err := url.Parse(f.URL)
	if err != nil {
		return feedXML{Feed: f, Scheme: "raw", Address: f.URL, Port: -1}
	}
	port, _ := strconv.Atoi(u.Port()) // 0 if there is none
	row := feedXML{Feed: f, Scheme: u.Scheme, Address: strings.TrimSuffix(u.Host, ":"+u.Port()), Port: cmp.Or(port, -1), Path: u.EscapedPath()}
	if u.User != nil {
		row.Address = u.User.String() + "@" + row.Address
	}
	if u.RawQuery != "" {
		row.Path += "?" + u.RawQuery
	}
	return row
}
