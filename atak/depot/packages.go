package depot

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
	"outrider/atak/internal/marti"
	"outrider/atak/mission"
)

// Offer sends an upload to a conversation, and returns the message's id. A quick picture (a
// package of one marker with its photo) is sent as the photo. The parameter "once" is an
// idempotency key.
func (h Depot) Offer(ctx context.Context, to string, f Entry, once string) (string, error) {
	id, err := h.send(ctx, to, f, once)
	if err != nil {
		return "", err
	}
	return id, h.Spool.sent(f.Hash, id)
}

func (h Depot) send(ctx context.Context, to string, f Entry, once string) (string, error) {
	r, err := h.Spool.open(f)
	if err != nil {
		return "", err
	}
	defer r.Close()
	if r.isLinked() { // a message has it as it is
		return h.sendPackage(ctx, to, f, once, r)
	}
	photo, ok := quickPicture(r, f.Size)
	if !ok {
		return h.sendPackage(ctx, to, f, once, r)
	}
	body := piped(func(w io.Writer) error { return photo.Write(w, r, f.Size) })
	defer body.Close()
	return h.SendFile(ctx, to, Held{Name: photo.Name, Type: photo.MediaType, ContentID: "photo of " + f.Hash, QuickPic: true}, once, body)
}

func quickPicture(r io.ReaderAt, size int64) (datapkg.Photo, bool) {
	m, err := datapkg.Check(r, size)
	if err != nil {
		return datapkg.Photo{}, false
	}
	return datapkg.Unwrap(r, size, m)
}

// A pipe reads the output of a function that runs in its own goroutine.
type pipe struct {
	*io.PipeReader
	done chan struct{}
}

func piped(write func(io.Writer) error) pipe {
	r, w := io.Pipe()
	p := pipe{r, make(chan struct{})}
	go func() {
		defer close(p.done)
		w.CloseWithError(write(w))
	}()
	return p
}

// Close closes the pipe and waits for the function to return.
func (p pipe) Close() {
	p.PipeReader.Close()
	<-p.done
}

// isZip reports whether a device would unpack a file.
func isZip(f Held) bool {
	ending := strings.ToLower(path.Ext(f.Name))
	return ending == ".zip" || ending == ".kmz" || ending == ".dpk" || f.Type == PackageType || f.Type == zipType
}

// safeForDevice reports whether a file may be given to a device, given the result of datapkg.Check.
func safeForDevice(checked error, f Held) bool {
	return checked == nil || errors.Is(checked, datapkg.ErrNoManifest) || errors.Is(checked, datapkg.ErrNoZip) && !isZip(f)
}

// Receive copies a received file into the spool, the user's encrypted file store, and checks it
// there, because the check needs random access. A file that is not a data package is wrapped in
// one.
func (h Depot) Receive(ctx context.Context, m Held, from string) (Entry, error) {
	r, err := h.OpenFile(ctx, m.ID)
	if err != nil {
		return Entry{}, err
	}
	defer r.Close()
	f, err := h.Spool.addCopy(m.ID, Entry{Name: m.Name, Type: PackageType, Creator: from, Sender: m.Sender, Tool: "private"}, "", r)
	if err != nil {
		return f, err
	}
	plain, err := h.Spool.open(f)
	if err != nil {
		return f, err
	}
	defer plain.Close()
	_, err = datapkg.Check(plain, f.Size) // checked whatever its name, because devices recognise a package by its content
	sentAsPackage := m.Type == PackageType && typeOf(m.Name) == PackageType
	if err == nil || sentAsPackage && errors.Is(err, datapkg.ErrNoManifest) {
		if f.Size == m.Size { // or else OpenFile has converted it, as it does a folder
			h.Spool.link(f.Hash, m.ID)
		}
		return f, nil
	}
	if safeForDevice(err, m) {
		body := piped(func(w io.Writer) error { return datapkg.Wrap(w, f.Hash[:32], f.Name, plain, f.Size) })
		defer body.Close()
		wrapped, err := h.Spool.addCopy(m.ID, Entry{Name: datapkg.FileName(f.Name) + ".zip", Type: PackageType, Creator: from, Sender: m.Sender, Tool: "private"}, "", body)
		return wrapped, errors.Join(err, h.Spool.remove(f.Hash))
	}
	return f, errors.Join(err, h.Spool.remove(f.Hash))
}

// checkPackage reads a file of the spool as a data package.
func (h Depot) checkPackage(f Entry) (datapkg.Manifest, error) {
	r, err := h.Spool.open(f)
	if err != nil {
		return datapkg.Manifest{}, err
	}
	defer r.Close()
	return datapkg.Check(r, f.Size)
}

// Event implements mission.Host. It finds an object by uid, on the user's map or in a mission.
func (h Depot) Event(ctx context.Context, uid string) (cot.Event, error) {
	events, err := h.allObjects(ctx)
	if i := slices.IndexFunc(events, func(e cot.Event) bool { return e.UID == uid }); i >= 0 {
		return events[i], nil
	}
	return cot.Event{}, cmp.Or[error](err, &mission.Refusal{Status: http.StatusNotFound, Text: "this node knows nothing of that uid: send the event first, with the mission as its dest"})
}

// allObjects returns the objects of the map and of the missions.
func (h Depot) allObjects(ctx context.Context) ([]cot.Event, error) {
	objects, err := h.Objects(ctx)
	if err != nil {
		return nil, err
	}
	marks, err := h.Missions().Events(ctx)
	return append(objects, marks...), err
}

// Unpack implements mission.Host. It reads the data package in a request, returns its events,
// and stores its other files in the spool.
func (h Depot) Unpack(w http.ResponseWriter, r *http.Request) (events []cot.Event, files []mission.File, err error) {
	if policy, ok := h.Host.(interface{ Permit(option string) error }); ok { // the mission routes do not check the policy option "files" themselves
		if err := policy.Permit("files"); err != nil {
			h.Tell("Your upload was refused: " + err.Error())
			return nil, nil, err
		}
	}
	defer func() { h.explain("Your package was not added to the mission", err) }()
	f, err := h.storeUpload(w, r, marti.Query{}, "mission.zip", true)
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, h.Spool.remove(f.Hash)) }()
	zip, err := h.Spool.open(f)
	if err != nil {
		return nil, nil, err
	}
	defer zip.Close()
	m, err := datapkg.Check(zip, f.Size)
	if errors.Is(err, datapkg.ErrNoManifest) {
		err = nil
	}
	if err != nil || len(m.Entries) > mission.MaxContents {
		return nil, nil, cmp.Or(err, bad("a package for a mission has %d entries at most; add a larger one as a file", mission.MaxContents))
	}
	left := int64(maxPackageEventBytes)
	err = datapkg.Each(zip, f.Size, m, func(in datapkg.Entry, r io.Reader) error {
		if !strings.EqualFold(path.Ext(in.Path), ".cot") {
			f, err := h.Spool.add(Entry{Name: path.Base(in.Path), Type: typeOf(in.Path), Tool: "private"}, "", r)
			files = append(files, fileOf(f))
			return err
		}
		b, err := io.ReadAll(io.LimitReader(r, left))
		left -= int64(len(b))
		e, fault := cot.ParseXML(b)
		events = append(events, e)
		if fault != nil {
			return bad("an event of the package is invalid, or together they exceed %d bytes", maxPackageEventBytes)
		}
		return err
	})
	return events, files, err
}

// maxPackageEventBytes limits the total size of one package's events, which are in memory together.
const maxPackageEventBytes = 4 << 20
