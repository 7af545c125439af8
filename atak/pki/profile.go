package pki

import (
	"bytes"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"net"
	"net/url"
	"strconv"

	"outrider/atak/datapkg"
)

// A Profile configures a client. Empty fields leave the user's own settings unchanged.
type Profile struct {
	Callsign, Team, Role string
	Preferences          []Preference
	Maps                 []MapSource
}

// A Preference is one of ATAK's settings.
type Preference struct {
	Key   string
	Class string // in java.lang: String, Boolean, Integer, Long or Float
	Value string
}

// A MapSource is a raster map that the bridge serves below TilePath.
type MapSource struct {
	Name             string
	Format           string // file extension of its tiles
	MinZoom, MaxZoom int
}

// TilePath is followed by a map's name, and a tile's zoom level, column and row.
const TilePath = "/Marti/api/tiles/"

const appPreferences = "com.atakmap.app_preferences"

func textEntry(key, value string) prefEntry { return prefEntry{key, "class java.lang.String", value} }
func trueEntry(key string) prefEntry        { return prefEntry{key, "class java.lang.Boolean", "true"} }

// entries returns the profile's preferences. They always enable profiles and channels, which are
// off in a new ATAK.
func (p Profile) entries(host string) []prefEntry {
	out := []prefEntry{trueEntry("deviceProfileEnableOnConnect"), textEntry("prefs_enable_channels", "true"), textEntry("prefs_enable_channels_host-"+host, "true")}
	for _, e := range []prefEntry{textEntry("locationCallsign", p.Callsign), textEntry("locationTeam", p.Team), textEntry("atakRoleType", p.Role)} {
		if e.Value != "" {
			out = append(out, e)
		}
	}
	for _, pref := range p.Preferences {
		out = append(out, prefEntry{pref.Key, "class java.lang." + pref.Class, pref.Value})
	}
	return out
}

// mapSourceXML is the format of Mobile Atlas Creator, which ATAK imports.
type mapSourceXML struct {
	XMLName  xml.Name `xml:"customMapSource"`
	Name     string   `xml:"name"`
	MinZoom  int      `xml:"minZoom"`
	MaxZoom  int      `xml:"maxZoom"`
	TileType string   `xml:"tileType"`
	URL      string   `xml:"url"`
}

// ProfilePackage returns the data package of a profile, for a client that reaches the HTTPS port at
// host and port. Equal profiles give equal bytes. It holds no secret: ATAK presents its client
// certificate when it fetches tiles from its server's host.
func (ca *CA) ProfilePackage(p Profile, host string, port uint16) ([]byte, error) {
	name := "outrider-" + ca.ID() + "-profile"
	pref, err := prefsFile(prefsSet{"1", appPreferences, p.entries(host)})
	if err != nil {
		return nil, err
	}
	files := []datapkg.File{{Path: "profile/" + name + ".pref", Data: pref}}
	for _, m := range p.Maps {
		source, err := xml.MarshalIndent(mapSourceXML{
			Name: m.Name + " (Outrider " + ca.ID() + ")", MinZoom: m.MinZoom, MaxZoom: m.MaxZoom, TileType: m.Format,
			URL: "https://" + net.JoinHostPort(host, strconv.Itoa(int(port))) + TilePath + url.PathEscape(m.Name) + "/{$z}/{$x}/{$y}",
		}, "", " ")
		if err != nil {
			return nil, fmt.Errorf("atak: write map source: %w", err)
		}
		path := fmt.Sprintf("maps/outrider-%s-%.6x.xml", ca.ID(), sha256.Sum256([]byte(m.Name)))
		files = append(files, datapkg.File{Path: path, Data: append([]byte(xml.Header), source...)})
	}
	var b bytes.Buffer
	err = datapkg.Make(&b, datapkg.Manifest{UID: name, Name: name}, files, "onReceiveImport", "true", "onReceiveDelete", "true")
	return b.Bytes(), err
}
