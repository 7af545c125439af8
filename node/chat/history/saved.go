package history

import (
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// Saved reports whether r is a version of a saved file or text. Such a row outlives Ends, which
// only limits how long its message travels.
func (r *Record) Saved() bool { return r.Type == chat.TypeSaved && r.Arch == nil && !r.Gone }

// Age is how many seconds ago a saved version was first written.
func (r *Record) Age(elapsed int64) int64 {
	return int64(r.Item.Lasting.Age) + max(0, r.TTL-r.Ends+elapsed)
}

// Short returns the abbreviated user ID that ItemRecord.Met stores.
func Short(u identity.UserID) [4]byte { return [4]byte(u[:]) }

func (r *Record) fillSaved(body []byte) error {
	s, err := content.ParseSaved(body)
	r.Type = chat.TypeSaved
	r.Read = true
	r.Item = &ItemRecord{Item: s.Item, Lasting: s.Lasting}
	if err != nil || s.File == nil {
		return err
	}
	f, err := content.ParseFile(s.File)
	if f.Changes != nil {
		return envelope.ErrMalformed // a delta's base file is not saved with it
	}
	r.File = &FileRecord{Body: s.File, Root: f.Seal.Blob.Root}
	return err
}

func (r *Record) savedBody() ([]byte, error) {
	s := content.Saved{Item: r.Item.Item, Lasting: r.Item.Lasting}
	if r.File != nil {
		s.File = r.File.Body
	}
	return s.Encode()
}
