package depot

import (
	"cmp"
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
	"outrider/atak/mission"
)

func (h Depot) filesConfig(w http.ResponseWriter, _ *http.Request) error {
	return WriteJSON(w, "application/json", map[string]int{"uploadSizeLimit": MaxPackage >> 20})
}

// missionQuery returns the URL of a file if it has been uploaded already.
func (h Depot) missionQuery(w http.ResponseWriter, r *http.Request) error {
	f, err := h.Spool.Find(param(r, "hash"))
	if err != nil {
		return err
	}
	return WriteText(w, "text/plain", urlOf(r, f))
}

func urlOf(r *http.Request, f Entry) string {
	return "https://" + r.Host + "/Marti/sync/content?hash=" + f.Hash
}

// missionUpload stores a data package in the spool, the user's encrypted file store. It
// responds when the package is durable.
func (h Depot) missionUpload(w http.ResponseWriter, r *http.Request) error {
	f, err := h.storeUploadAndReport(w, r, param(r, "filename"), param(r, "hash"), true)
	if err == nil && param(r, "tool") == "public" {
		err = h.publish(r.Context(), f)
	}
	if err != nil {
		return err
	}
	return WriteText(w, "text/plain", urlOf(r, f))
}

func (h Depot) upload(w http.ResponseWriter, r *http.Request) error {
	f, err := h.storeUploadAndReport(w, r, param(r, "name"), param(r, "hash"), false)
	if err == nil && param(r, "tool") == "public" {
		err = h.publish(r.Context(), f)
	}
	if err != nil {
		return err
	}
	return WriteJSON(w, "text/json", metadataOf(f, h.Self()))
}

// storeUploadAndReport calls storeUpload, and reports a failure to the user in a chat message.
func (h Depot) storeUploadAndReport(w http.ResponseWriter, r *http.Request, name, hash string, isPackage bool) (Entry, error) {
	f, err := h.storeUpload(w, r, name, hash, isPackage)
	h.explain("“"+datapkg.FileName(name)+"” was not uploaded", err)
	return f, err
}

// storeUpload stores the body of a request, which is either raw or a multipart form. If
// isPackage is true, or the name or type is that of a zip file, it also checks that the file is
// safe to unpack.
func (h Depot) storeUpload(w http.ResponseWriter, r *http.Request, name, hash string, isPackage bool) (Entry, error) {
	name = path.Base(strings.ReplaceAll(name, "\\", "/")) // strip any directories
	if name == "." || name == "/" || name == ".." || len(name) > maxFileName || !utf8.ValidString(name) {
		return Entry{}, bad("a file needs a name of 1 to %d bytes", maxFileName)
	}
	if isPackage && !strings.Contains(name, ".") {
		name += ".zip"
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
	if strings.Contains(param(r, "keywords"), "missionpackage") && !strings.Contains(name, ".") { // as iTAK names its packages
		name, kind = name+".zip", PackageType
	}
	f, err := h.Spool.add(Entry{Name: name, Type: kind, Creator: param(r, "creatorUid"), Tool: cmp.Or(param(r, "tool"), "public"), Room: param(r, "groups")}, hash, body)
	if err != nil {
		return f, err
	}
	if isPackage || isZip(Held{Name: name, Type: kind}) {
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

// content sends a file, starting at the requested offset.
func (h Depot) content(w http.ResponseWriter, r *http.Request) error {
	if err := allowCopying(w); err != nil { // a file that a room has saved must be copied to the spool first
		return err
	}
	f, err := h.file(r.Context(), cmp.Or(param(r, "hash"), param(r, "uid")))
	if err != nil {
		return err
	}
	from, err := strconv.ParseInt(cmp.Or(param(r, "offset"), "0"), 10, 64)
	if err != nil || from < 0 || from > f.Size {
		return bad("offset must be 0 to the file's size")
	}
	file, err := h.Spool.open(f)
	if err != nil {
		return err
	}
	defer file.Close()
	head := w.Header()
	head.Set("Content-Type", cmp.Or(f.Type, PackageType))
	head.Set("X-Content-Type-Options", "nosniff")
	head.Set("Content-Length", strconv.FormatInt(f.Size-from, 10))
	head.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": f.Name}))
	if r.Method == http.MethodHead {
		return nil
	}
	rc := http.NewResponseController(w)
	_, _ = io.Copy(pacedWriter{w, rc}, io.NewSectionReader(file, from, f.Size-from)) // the client detects a short body by Content-Length
	return nil                                                                       // the header has been sent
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

// metadataOf returns a file's metadata as the Marti API lists it.
func metadataOf(f Entry, self mission.Person) map[string]any {
	return map[string]any{
		"UID": f.Hash, "Name": f.Name, "Hash": f.Hash, "PrimaryKey": "0", "SubmissionDateTime": f.At.UTC().Format("2006-01-02T15:04:05.000Z"),
		"SubmissionUser": cmp.Or(f.Sender, self.Name), "CreatorUid": f.Creator, "Keywords": []string{"missionpackage"}, "MIMEType": f.Type,
		"Size": strconv.FormatInt(f.Size, 10), "Tool": f.Tool, "EXPIRATION": "-1",
	}
}

// search lists the files in the user's spool and in the saved files of their rooms.
func (h Depot) search(w http.ResponseWriter, r *http.Request) error {
	own, err := h.Spool.list()
	if err != nil {
		return err
	}
	public, err := h.Missions().Public(r.Context())
	if err != nil {
		return err
	}
	var rows []map[string]any
	for _, e := range public {
		rows = append(rows, metadataOf(entryOf(e), e.Author))
	}
	for _, f := range own {
		rows = append(rows, metadataOf(f, h.Self()))
	}
	tool := param(r, "tool")
	uid := cmp.Or(param(r, "uid"), param(r, "hash"))
	found := []map[string]any{}
	seen := map[any]bool{}
	for _, row := range rows {
		if !seen[row["Hash"]] && (tool == "" || row["Tool"] == tool) && (uid == "" || row["Hash"] == uid) {
			seen[row["Hash"]], row["PrimaryKey"] = true, strconv.Itoa(len(found)+1)
			found = append(found, row)
		}
	}
	return WriteJSON(w, "text/json", map[string]any{"resultCount": len(found), "results": found})
}

// remove deletes a file from the spool, and removes the user's own entries for it from the
// rooms' saved files.
func (h Depot) remove(_ http.ResponseWriter, r *http.Request) error {
	hash := strings.ToLower(param(r, "hash"))
	if _, _, err := h.describe(r.Context(), hash); err != nil {
		return err
	}
	others, err := h.withdraw(r.Context(), hash)
	if err = cmp.Or(err, h.Spool.remove(hash)); err == nil && others {
		return &mission.Refusal{Status: http.StatusForbidden, Text: "only the user who uploaded it can remove it"}
	}
	return err
}

func (h Depot) metadata(w http.ResponseWriter, r *http.Request) error {
	f, by, err := h.describe(r.Context(), r.PathValue("hash"))
	if err != nil {
		return err
	}
	return WriteJSON(w, "application/json", metadataOf(f, by))
}

// setMetadata sets a file's "tool", the Marti field that makes it public or private. Setting it
// to public adds the file to a room's saved files. Other metadata is accepted and ignored,
// because clients send it automatically.
func (h Depot) setMetadata(w http.ResponseWriter, r *http.Request) error {
	b, err := io.ReadAll(io.LimitReader(r.Body, 257))
	if err != nil || len(b) > 256 {
		return bad("the value has more than 256 bytes")
	}
	f, err := h.Spool.Find(r.PathValue("hash"))
	if err != nil || r.PathValue("what") != "tool" {
		return err
	}
	if !slices.Contains([]string{"public", "private"}, string(b)) {
		return bad("the tool is public or private")
	}
	// Clients mark every file that they send to somebody as private. Marking a file private
	// therefore does not withdraw it if it was published.
	if err := h.Spool.change(f.Hash, func(f *Entry) { f.Tool = string(b) }); err != nil || string(b) == "private" {
		return err
	}
	return cmp.Or(allowCopying(w), h.publish(r.Context(), f))
}
