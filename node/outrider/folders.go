package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"outrider/node/api/wire"
	"outrider/node/folder"
)

func isFolder(f *wire.File) bool { return f != nil && f.MediaType == folder.MediaType }

// shownName is the name of a file, or of a folder with a slash.
func shownName(f wire.File) string {
	if isFolder(&f) {
		return folder.Name(f.Name) + "/"
	}
	return f.Name
}

func folderSource(path, name string) (*source, error) {
	abs, err := filepath.Abs(path) // "." has a name too
	if err != nil {
		return nil, err
	}
	plan, err := folder.Scan(path)
	if err != nil {
		return nil, unreadFolder(err)
	}
	return &source{name: cmp.Or(name, filepath.Base(abs)), plan: plan}, nil
}

func unreadFolder(err error) error {
	if why, ok := errors.AsType[folder.Refusal](err); ok {
		return &failure{exit: exitUsage, code: "bad_folder", message: why.Error()}
	}
	return &failure{exit: exitFailed, code: "read", message: "cannot read the whole folder: " + err.Error(), hint: "nothing was sent; fix that and try again"}
}

// sendFolder packs while it sends. If packing fails the body ends early, and the node sends nothing.
func sendFolder(plan *folder.Plan, send func(kind string, body io.Reader, size int64) error) error {
	r, w := io.Pipe()
	packed := make(chan error, 1)
	go func() {
		err := plan.Pack(w)
		w.CloseWithError(err)
		packed <- err
	}()
	err := send(folder.MediaType, r, plan.Size)
	r.Close()
	if fault := <-packed; fault != nil && !errors.Is(fault, io.ErrClosedPipe) {
		return unreadFolder(fault)
	}
	return err
}

// withReport puts into the node's answer what never reached the node.
func withReport(raw []byte, report folder.Report) ([]byte, error) {
	var answer map[string]json.RawMessage
	err := decodeRaw(raw, &answer)
	if err != nil || answer == nil {
		return raw, err
	}
	if answer["folder"], err = json.Marshal(report); err != nil {
		return nil, err
	}
	return json.Marshal(answer)
}

func writeFolder(got *written, r io.Reader, force bool) error {
	got.Path = filepath.Clean(got.Path)
	report, kept, err := folder.Unpack(r, got.Path, force)
	if why, ok := errors.AsType[folder.Refusal](err); ok {
		return &failure{exit: exitFailed, code: "bad_folder", message: why.Error(), hint: "nothing was written; ask its sender for it again"}
	}
	if err != nil {
		return cannotWrite(got.Path, err)
	}
	got.Folder, got.Bytes, got.Kept = &report, report.Bytes, kept
	return nil
}

func folderText(r folder.Report) string {
	if r.Files == 1 {
		return "a folder of 1 file, " + bytesText(r.Bytes)
	}
	return fmt.Sprintf("a folder of %d files, %s", r.Files, bytesText(r.Bytes))
}

// showOddEntries names every entry that is not as it was.
func showOddEntries(a *app, r folder.Report) {
	for _, o := range r.LeftOut {
		a.printf("left out: %s: %s\n", clean(o.Path), o.Why.Text())
	}
	for _, n := range r.Renamed {
		a.printf("renamed: %s -> %s\n", clean(n.Path), clean(n.As))
	}
}
