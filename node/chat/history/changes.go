package history

import (
	"cmp"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
)

// NameVersion is the name of a conversation with the name of a file: the newest own
// message with such a file.
const NameVersion = 'v'

// IsChanges tells whether Body and Root are of changes to an earlier file. f may be nil.
func (f *FileRecord) IsChanges() bool { return f != nil && f.Of != blob.Root{} }

// Unbuilt tells whether there are changes, and no whole file here. f may be nil.
func (f *FileRecord) Unbuilt() bool { return f.IsChanges() && f.Whole == nil }

// Readable is the content.File that opens the file itself, once it is Done.
func (f *FileRecord) Readable() []byte {
	if f.Whole != nil {
		return f.Whole
	}
	return f.Body
}

// stands is the root that a message stands for, whether it has changes, the whole or a conversion.
func (f *FileRecord) stands() blob.Root {
	file, _ := content.ParseFile(f.Body) // it was parsed when it came
	return cmp.Or(f.Of, file.Original, f.Root)
}

// SameAs tells whether two records are of one file, as far as their senders say.
func (f *FileRecord) SameAs(o *FileRecord) bool { return f.stands() == o.stands() }
