package stick

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/carry"
	"outrider/store/keep"
)

// The hand-over file holds encrypted requests for network secrets, and their answers.
const (
	handoverName = "handover"
	maxHandover  = 1 << 20 // bytes
)

// HandOver lets a node update the drive's hand-over file. post sends its argument to
// POST /v1/carry/secrets, and returns the response.
//
// Call it before fetching the terms for a Contact, so that the node can read what the drive
// brings. Call it again afterwards, when the node knows the drive's certificates and revocations.
func HandOver(m *carry.Medium, post func(file []byte) ([]byte, error)) error {
	path := filepath.Join(m.Dir(), handoverName)
	file, err := post(readHandover(path))
	if err != nil {
		return err
	}
	if err := keep.ReplaceMode(path, file, 0o644); err != nil {
		return fmt.Errorf("carry: write the hand-over file: %w", err)
	}
	return nil
}

// readHandover returns as much as can be read. The node replaces a file that is incomplete.
func readHandover(path string) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	file, _ := io.ReadAll(io.LimitReader(f, maxHandover))
	return file
}

// HandOverRoutes returns the node's side of [HandOver]. exchange returns the file's next
// content, of at most limit bytes.
func HandOverRoutes(exchange func(file []byte, limit int) ([]byte, error)) (t httpd.Table) {
	t.Handle("POST /v1/carry/secrets", httpd.Operator, func(w http.ResponseWriter, r *httpd.Request) error {
		file, err := io.ReadAll(io.LimitReader(r.Body, maxHandover+1))
		if err != nil {
			return err
		}
		if len(file) > maxHandover {
			return httpd.Fail(http.StatusRequestEntityTooLarge, "too_large", "a hand-over file has at most 1 MiB", "")
		}
		file, err = exchange(file, maxHandover)
		if err != nil {
			return err
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(file) // it fails only if the client has disconnected
		return nil
	}).Describe(httpd.Doc{
		Summary: "Hand network secrets over by USB drive", Request: httpd.Binary, Response: httpd.Binary,
		Text: "The body is the drive's encrypted file `handover`, or empty if it has none. It has at most 1 MiB (`too_large`). " +
			"The response replaces that file. Call this before fetching the parameters for a contact, and again after the contact.",
	})
	return t
}
