package archive

import (
	"encoding/base64"
	"fmt"
	"unicode/utf8"

	"outrider/atak/object"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// item writes a version of a shared item as an edit of a type of its own. The first line
// names the item; a map object follows as its event in XML, and nothing follows a deletion.
func item(r *compliance.Record, i *chat.Item) {
	text := fmt.Sprintf("%q %q\n", i.Space, i.Key)
	if e, err := object.Unpack(i.Key, i.Body); err == nil && i.Space == object.Space {
		text += string(e.XML())
	} else if utf8.Valid(i.Body) {
		text += string(i.Body)
	} else {
		text += "base64:" + base64.StdEncoding.EncodeToString(i.Body)
	}
	r.MsgType, r.Edit = compliance.TypeEdit, &compliance.Edit{Type: "item", Text: &text}
}
