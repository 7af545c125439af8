package history

import (
	"cmp"

	"outrider/mesh/blob"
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

// stands is the root that a message stands for, whether it has changes or the whole.
func (f *FileRecord) stands() blob.Root { return cmp.Or(f.Of, f.Root) }
