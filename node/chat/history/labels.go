package history

import (
	"slices"

	"outrider/node/chat/internal/chat"
)

// A FileLabel is a keyed hash under which outgoing rows with a file are indexed. Several rows may
// have one label.
type FileLabel [16]byte

// ContentLabel returns the label of the rows that share a blob; see chat.FileDraft.ContentID.
func (h *History) ContentLabel(contentID string) FileLabel {
	return h.Name(nameLabel, []byte{0}, []byte(contentID))
}

// ItemLabel returns the label of the messages that were sent with an item's attachment.
func (h *History) ItemLabel(attachment *Record) FileLabel {
	return h.Name(nameLabel, []byte{1}, attachment.Item.Place)
}

// Labelled returns the rows that have a label and still have their file.
func (h *History) Labelled(label FileLabel) ([]*Record, error) {
	rows, err := h.listed(h.Key(kindAbout, label[:]))
	return slices.DeleteFunc(rows, func(r *Record) bool { return r.File == nil }), err
}

func (h *History) labelKeys(r *Record) (keys []string) {
	for _, label := range r.File.Labels {
		keys = append(keys, h.Key(kindAbout, label[:], r.Msg[:]))
	}
	return keys
}

// DropLabels adds to t the removal of a row with a file from the index of labels.
func (h *History) DropLabels(t *Tx, r *Record) {
	for _, key := range h.labelKeys(r) {
		t.Add(chat.DeleteKV{Bucket: BucketChat, Key: key})
	}
}
