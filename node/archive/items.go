package archive

import (
	"encoding/base64"
	"fmt"
	"unicode/utf8"

	"outrider/atak/object"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// fillItem records a version of a shared item, such as a map object, as an edit of type "item".
// The first line of the text names the item. The body follows: CoT XML for a map object,
// otherwise text or base64, and nothing for a deletion.
func fillItem(r *compliance.Record, i *chat.Item) {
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
