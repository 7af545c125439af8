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

// missionQuery tells whether a file is here already.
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

// missionUpload takes a data package. The answer comes when it is durable.
func (h Depot) missionUpload(w http.ResponseWriter, r *http.Request) error {
	f, err := h.take(w, r, param(r, "filename"), param(r, "hash"), true)
	if err == nil && param(r, "tool") == "public" {
		err = h.publish(r.Context(), f)
	}
	if err != nil {
		return err
	}
	return WriteText(w, "text/plain", urlOf(r, f))
}

func (h Depot) upload(w http.ResponseWriter, r *http.Request) error {
	f, err := h.take(w, r, param(r, "name"), param(r, "hash"), false)
	if err == nil && param(r, "tool") == "public" {
		err = h.publish(r.Context(), f)
	}
	if err != nil {
		return err
	}
	return WriteJSON(w, "text/json", metadataOf(f, h.Self()))
}

// take is keep, and explains a refusal in a chat line.
func (h Depot) take(w http.ResponseWriter, r *http.Request, name, hash string, isPackage bool) (Entry, error) {
	f, err := h.keep(w, r, name, hash, isPackage)
	h.explain("“"+datapkg.FileName(name)+"” was not uploaded", err)
	return f, err
}

// keep stores the body of a request, raw or in a form. What is or must be a
// data package is checked.
func (h Depot) keep(w http.ResponseWriter, r *http.Request, name, hash string, isPackage bool) (Entry, error) {
	name = path.Base(strings.ReplaceAll(name, "\\", "/")) // a name is no path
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
	if err := h.Spool.fits(max(0, r.ContentLength)); err != nil {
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

// bodyOf returns what is uploaded: the file of a form, or the whole body. It
// bounds size, and the time between two pieces.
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
	if err := p.rc.SetReadDeadline(time.Now().Add(progress)); err != nil {
		return 0, err
	}
	return p.ReadCloser.Read(b)
}

// bodyReader turns the errors of a body into ours.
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

// content sends a file from an offset on; HEAD has the header only.
func (h Depot) content(w http.ResponseWriter, r *http.Request) error {
	if err := allowCopying(w); err != nil { // a file of a drawer is copied first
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
	_, _ = io.Copy(pacedWriter{w, rc}, io.NewSectionReader(file, from, f.Size-from)) // a client sees by the length that it broke off
	return nil                                                                       // the header is out
}

type pacedWriter struct {
	w  io.Writer
	rc *http.ResponseController
}

func (p pacedWriter) Write(b []byte) (int, error) {
	if err := p.rc.SetWriteDeadline(time.Now().Add(progress)); err != nil {
		return 0, err
	}
	return p.w.Write(b)
}

// metadataOf describes a file in the words of the lists.
func metadataOf(f Entry, self mission.Person) map[string]any {
	return map[string]any{
		"UID": f.Hash, "Name": f.Name, "Hash": f.Hash, "PrimaryKey": "0", "SubmissionDateTime": f.At.UTC().Format("2006-01-02T15:04:05.000Z"),
		"SubmissionUser": cmp.Or(f.Sender, self.Name), "CreatorUid": f.Creator, "Keywords": []string{"missionpackage"}, "MIMEType": f.Type,
		"Size": strconv.FormatInt(f.Size, 10), "Tool": f.Tool, "EXPIRATION": "-1",
	}
}

// search lists the files that are here for the user, and those in the drawers of their rooms.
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
	tool, uid, found, seen := param(r, "tool"), cmp.Or(param(r, "uid"), param(r, "hash")), []map[string]any{}, map[any]bool{}
	for _, row := range rows {
		if !seen[row["Hash"]] && (tool == "" || row["Tool"] == tool) && (uid == "" || row["Hash"] == uid) {
			seen[row["Hash"]], row["PrimaryKey"] = true, strconv.Itoa(len(found)+1)
			found = append(found, row)
		}
	}
	return WriteJSON(w, "text/json", map[string]any{"resultCount": len(found), "results": found})
}

// remove takes a file off this node, and out of the drawers that the user has put it in.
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

// setMetadata takes the tool of a file: a public one goes to everybody. Other notes
// are accepted and of no effect here, as clients send them unasked.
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
	// Clients say private of whatever they send to somebody, so that withdraws nothing.
	if err := h.Spool.change(f.Hash, func(f *Entry) { f.Tool = string(b) }); err != nil || string(b) == "private" {
		return err
	}
	return cmp.Or(allowCopying(w), h.publish(r.Context(), f))
}
