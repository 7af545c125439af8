package depot

import (
	"cmp"
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"outrider/atak/datapkg"
	"outrider/atak/internal/marti"
)

func (h Depot) filesConfig(w http.ResponseWriter, _ *http.Request) error {
	return WriteJSON(w, "application/json", map[string]int{"uploadSizeLimit": MaxPackage >> 20})
}

// missionQuery returns the URL of a file if it has been uploaded already.
func (h Depot) missionQuery(w http.ResponseWriter, r *http.Request) error {
	f, err := h.Spool.Find(hashOf(r))
	if err != nil {
		return err
	}
	return WriteText(w, "text/plain", urlOf(r, f))
}

// hashOf returns the hash in a request's path or query.
func hashOf(r *http.Request) string {
	return strings.ToLower(cmp.Or(r.PathValue("hash"), marti.QueryOf(r).Get("hash")))
}

func urlOf(r *http.Request, f Entry) string {
	return "https://" + r.Host + "/Marti/sync/content?hash=" + f.Hash
}

// missionUpload stores a data package in the spool, the user's encrypted file store. It
// responds when the package is durable.
func (h Depot) missionUpload(w http.ResponseWriter, r *http.Request) error {
	f, err := h.receiveUpload(w, r, true)
	if err != nil {
		return err
	}
	return WriteText(w, "text/plain", urlOf(r, f))
}

func (h Depot) upload(w http.ResponseWriter, r *http.Request) error {
	f, err := h.receiveUpload(w, r, false)
	if err != nil {
		return err
	}
	return WriteJSON(w, "text/json", describeFile(f, h.Self()).Metadata(0))
}

// receiveUpload stores an upload, and publishes it if it is meant for others. It reports a failure
// to the user in a chat message.
func (h Depot) receiveUpload(w http.ResponseWriter, r *http.Request, isPackage bool) (Entry, error) {
	q := marti.QueryOf(r)
	name := q.Get("name", "filename", "downloadPath")
	if isPackage {
		name = q.Get("filename", "name")
	}
	f, err := h.storeUpload(w, r, q, name, isPackage)
	h.explain("“"+datapkg.FileName(name)+"” was not uploaded", err)
	if err == nil && isForOthers(q, isPackage) {
		err = h.publishToGroups(r.Context(), f)
	}
	return f, err
}

// isForOthers reports whether an upload is to be listed at once. TAK Server lists all that are not
// private, but ATAK and iTAK upload without a tool before they send a file to one person. They then
// name no group, and ATAK names no keyword. A mission's file is for those who may read the mission.
func isForOthers(q marti.Query, isPackage bool) bool {
	if q.Get("tool") == "private" || q.Get("missionName") != "" {
		return false
	}
	return q.Get("tool") == "public" || len(q.Groups()) > 0 || isPackage && q.Get("keyword") != ""
}

// publishToGroups lists an upload in each group that it is for. f.Room has one line for each value
// of the upload's parameter.
func (h Depot) publishToGroups(ctx context.Context, f Entry) error {
	groups, err := marti.GroupsOf(ctx, h.Host)
	if err != nil {
		return err
	}
	groups, err = marti.Audience(groups, strings.FieldsFunc(f.Room, func(r rune) bool { return r == '\n' }))
	if err != nil {
		return h.refuse("“" + f.Name + "” is on the server for your own devices only: " + err.Error() + ".")
	}
	for _, g := range groups {
		f.Room = g.Name
		err = cmp.Or(err, h.publish(ctx, f))
	}
	return err
}

// storeUpload stores the body of a request, which is either raw or a multipart form. If
// isPackage is true, or the name or type is that of a zip file, it also checks that the file is
// safe to unpack.
func (h Depot) storeUpload(w http.ResponseWriter, r *http.Request, q marti.Query, name string, isPackage bool) (Entry, error) {
	name = path.Base(strings.ReplaceAll(name, "\\", "/")) // strip any directories
	if name == "." || name == "/" || name == ".." || len(name) > maxFileName || !utf8.ValidString(name) {
		return Entry{}, bad("a file needs a name of 1 to %d bytes", maxFileName)
	}
	if isPackage && !strings.Contains(name, ".") {
		name += ".zip"
	}
	meta, err := marti.MetaOf(q, h.Now())
	if err != nil {
		return Entry{}, bad("%v", err)
	}
	if err := checkMediaType(cmp.Or(q.Get("mimetype"), PackageType)); err != nil {
		return Entry{}, err
	}
	body, kind, err := bodyOf(w, r)
	if err != nil {
		return Entry{}, err
	}
	if err := h.Spool.checkSpace(max(0, r.ContentLength)); err != nil {
		return Entry{}, err
	}
	if kind == "" || kind == "application/octet-stream" {
		kind = typeOf(name)
	}
	if slices.Contains(meta.Keywords(), marti.PackageKeyword) && !strings.Contains(name, ".") { // as iTAK names its packages
		name, kind = name+".zip", PackageType
	}
	f, err := h.Spool.add(Entry{
		Name: name, Type: cmp.Or(q.Get("mimetype"), kind), Creator: q.Get("creatorUid"), Tool: cmp.Or(q.Get("tool"), "public"),
		Room: strings.Join(q.Groups(), "\n"), Meta: meta,
	}, q.Get("hash"), body)
	if err != nil {
		return f, err
	}
	if isPackage || isZip(Held{Name: name, Type: f.Type}) {
		if _, err := h.checkPackage(f); err != nil && !errors.Is(err, datapkg.ErrNoManifest) {
			return f, errors.Join(err, h.Spool.remove(f.Hash))
		}
	}
	return f, nil
}

// bodyOf returns the uploaded file and its media type: a form's file part, or else the whole body.
// It limits the size and the time between two reads.
func bodyOf(w http.ResponseWriter, r *http.Request) (io.Reader, string, error) {
	if r.ContentLength > MaxPackage+64<<10 {
		return nil, "", ErrTooLarge
	}
	r.Body = http.MaxBytesReader(w, r.Body, MaxPackage+64<<10)
	rc := http.NewResponseController(w)
	if err := rc.SetWriteDeadline(time.Time{}); err != nil {
		return nil, "", err
	}
	r.Body = pacedBody{r.Body, rc}
	kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || !strings.HasPrefix(kind, "multipart/") {
		return bodyReader{r.Body}, kind, nil
	}
	form, err := r.MultipartReader()
	if err != nil {
		return nil, "", bad("the body is not a valid form")
	}
	for range 16 {
		part, err := form.NextPart()
		if err != nil {
			return nil, "", bad("the form has no file")
		}
		if n := part.FormName(); n == "assetfile" || n == "resource" || part.FileName() != "" {
			return bodyReader{part}, part.Header.Get("Content-Type"), nil
		}
	}
	return nil, "", bad("the form has no file")
}

// pacedBody gives each read of an upload a new deadline.
type pacedBody struct {
	io.ReadCloser
	rc *http.ResponseController
}

func (p pacedBody) Read(b []byte) (int, error) {
	if err := p.rc.SetReadDeadline(time.Now().Add(maxStall)); err != nil {
		return 0, err
	}
	return p.ReadCloser.Read(b)
}

// bodyReader converts a request body's errors to ErrTooLarge and ErrBad.
type bodyReader struct{ r io.Reader }

func (b bodyReader) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		err = ErrTooLarge
	case err != nil && !errors.Is(err, io.EOF):
		err = bad("the upload broke off")
	case errors.Is(err, io.ErrUnexpectedEOF):
		err = bad("the upload broke off")
	}
	return n, err
}

// requestedFile finds the file that a request names by hash or uid, and copies it to the spool if necessary.
func (h Depot) requestedFile(r *http.Request) (Entry, error) {
	hash := hashOf(r)
	if hash == "" {
		found, err := h.findFile(r.Context(), "uid", marti.QueryOf(r).Get("uid"))
		if err != nil {
			return Entry{}, err
		}
		hash = found.Hash
	}
	f, err := h.file(r.Context(), hash)
	if err == nil && f.Meta.Expired(h.Now()) {
		_, err = h.findFile(r.Context(), "hash", hash) // the uploader may have extended it since it was copied
	}
	return f, err
}

// content sends a file, or the part that offset and length select.
func (h Depot) content(w http.ResponseWriter, r *http.Request) error {
	if err := allowCopying(w); err != nil { // a file that a room has saved must be copied to the spool first
		return err
	}
	f, err := h.requestedFile(r)
	if err != nil {
		return err
	}
	q := marti.QueryOf(r)
	from := q.Int("offset")
	if from < 0 || from > f.Size {
		return bad("offset must be 0 to the file's size")
	}
	length, status := f.Size-from, http.StatusOK
	if n := q.Int("length"); n > 0 && n < length {
		length, status = n, http.StatusPartialContent
	}
	file, err := h.Spool.open(f)
	if err != nil {
		return err
	}
	defer file.Close()
	head := w.Header()
	head.Set("Content-Type", cmp.Or(f.Type, PackageType))
	head.Set("X-Content-Type-Options", "nosniff")
	head.Set("Content-Length", strconv.FormatInt(length, 10))
	head.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": f.Name}))
	w.WriteHeader(status)
	if r.Method == http.MethodHead {
		return nil
	}
	rc := http.NewResponseController(w)
	_, _ = io.Copy(pacedWriter{w, rc}, io.NewSectionReader(file, from, length)) // the client detects a short body by Content-Length
	return nil                                                                  // the header has been sent
}

// A pacedWriter gives each write of a download a new deadline.
type pacedWriter struct {
	w  io.Writer
	rc *http.ResponseController
}

func (p pacedWriter) Write(b []byte) (int, error) {
	if err := p.rc.SetWriteDeadline(time.Now().Add(maxStall)); err != nil {
		return 0, err
	}
	return p.w.Write(b)
}
