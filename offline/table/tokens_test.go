package table

import (
	"archive/zip"
	"bytes"
	"io"
	"runtime"
	"strings"
	"testing"
)

func TestWorkbookXMLTakesBoundedMemory(t *testing.T) {
	for _, repeated := range []string{"><a", ` b=""`} {
		var file bytes.Buffer
		z := zip.NewWriter(&file)
		w, _ := z.CreateHeader(&zip.FileHeader{Name: "xl/workbook.xml"})
		io.WriteString(w, "<a"+strings.Repeat(repeated, 4_000_000/len(repeated)))
		z.Close()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Read(file.Bytes(), nil)
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; err == nil || n > 48<<20 {
			t.Errorf("%q took %d bytes: %v", repeated, n, err)
		}
	}
}
