package archive

import (
	"strings"
	"testing"
	"time"

	"outrider/atak/object"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

func TestAnItemIsArchivedInWordsThatCanBeRead(t *testing.T) {
	e, err := object.Object{Kind: object.Marker, Label: "Tank", Points: [][2]float64{{1, 2}}}.Event("t1", nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for want, i := range map[string]chat.Item{
		`callsign="Tank"`:          {Space: object.Space, Key: "t1", Body: e.Compact()},
		"\"map\" \"t2\"\n":         {Space: object.Space, Key: "t2"},
		"\"mission\" \"m\"\nwords": {Space: "mission", Key: "m", Body: []byte("words")},
		"base64:/w==":              {Space: "mission", Key: "m", Body: []byte{0xff}},
	} {
		r := Recorder{}.Records(chat.ArchiveEntry{Type: chat.TypeItem, Item: &i, Received: time.Now()})[0]
		if r.MsgType != compliance.TypeEdit || r.Edit.Type != "item" || !strings.Contains(*r.Edit.Text, want) {
			t.Errorf("%+v, want %q", r.Edit, want)
		}
	}
}
