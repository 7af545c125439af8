package atak

import (
	"bytes"
	"testing"

	"outrider/atak/cot"
)

func TestUnusualPackagesArriveUnchangedAndStayPrivate(t *testing.T) {
	for old, changed := range map[string]string{"9405/9405.cot": "0a:1b/a:1.cot", "MANIFEST/manifest.xml": "icons/set/iconset.xml"} {
		a, b, _ := three(t)
		data, _ := zipped(t, "x")
		data = bytes.ReplaceAll(data, []byte(old), []byte(changed))
		a.want("POST /sync/missionupload?filename=ao.zip", data, 200, "")
		a.offerTo(data, cot.E("dest", "callsign", "bravo"))
		if b.takeOffer() != string(data) {
			t.Errorf("the package with %s was changed", changed)
		}
		b.want("GET /sync/search?tool=public", nil, 200, `"resultCount":0`)
		b.want("GET /sync/search?tool=private", nil, 200, `"SubmissionUser":"alpha"`)
	}
}

func TestRefusedUploadsAreExplainedInChat(t *testing.T) {
	a, _, _ := three(t)
	a.want("PUT /api/missions/m?group=Red", nil, 201, "")
	data, hash := zipped(t, "x")
	slip := bytes.ReplaceAll(data, []byte("9405/9405.cot"), []byte("../../etc/eve"))
	for _, c := range []struct {
		request string
		body    []byte
		line    string
	}{
		{"POST /sync/missionupload?filename=a.zip", slip, "“a.zip” was not uploaded: an entry's name is invalid or leads out"},
		{"POST /sync/upload?name=b.zip", []byte("text"), "“b.zip” was not uploaded: it is not a zip file."},
		{"POST /sync/missionupload?filename=c.zip&hash=" + hash, slip, "“c.zip” was not uploaded: it does not have the SHA-256 that was stated."},
		{"POST /sync/missionupload", data, "a file needs a name"},
		{"PUT /api/missions/m/contents/missionpackage", data, "not added to the mission: an event of the package is invalid"},
	} {
		a.want(c.request, c.body, 400, "")
		a.waitText(c.line)
	}
}
