package history

import (
	"cmp"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
)

// NameVersion is the index kind that maps a conversation and a file name to the user's newest
// sent message with such a file.
const NameVersion = 'v'

// IsChanges reports whether Body and Root describe a delta against an earlier file. The
// receiver may be nil.
func (f *FileRecord) IsChanges() bool { return f != nil && f.Of != blob.Root{} }

// Unbuilt reports whether f is a delta from which the whole file has not been rebuilt. The
// receiver may be nil.
func (f *FileRecord) Unbuilt() bool { return f.IsChanges() && f.Whole == nil }

// Readable returns the encoded content.File that decrypts the whole file, once f is Done.
func (f *FileRecord) Readable() []byte {
	if f.Whole != nil {
		return f.Whole
	}
	return f.Body
}

// originalRoot returns the Merkle root that identifies the file, whether it was sent as a
// delta, whole, or converted to another cipher.
func (f *FileRecord) originalRoot() blob.Root {
	file, _ := content.ParseFile(f.Body) // the body was validated on arrival
	return cmp.Or(f.Of, file.Original, f.Root)
}

// SameAs reports whether two records describe the same file, according to their senders.
func (f *FileRecord) SameAs(o *FileRecord) bool { return f.originalRoot() == o.originalRoot() }
