//go:build field

package fleet

import "testing"

func TestUndoOnThirtyNodes(t *testing.T) { undoOn(t, 30) }
