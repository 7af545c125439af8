package chatcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"outrider/node/api/wire"
	"outrider/node/folder"
	"outrider/node/outrider/internal/cli"
)

// isFolder reports whether an attachment is a packed folder.
func isFolder(f *wire.File) bool { return f != nil && f.MediaType == folder.MediaType }

// shownName returns an attachment's display name. A folder's name ends with a slash.
func shownName(f wire.File) string {
	if isFolder(&f) {
		return folder.Name(f.Name) + "/"
	}
	return f.Name
}

// folderSource scans the folder at path for sending. name defaults to the folder's own.
func folderSource(path, name string) (*source, error) {
	abs, err := filepath.Abs(path) // so that "." has a name
	if err != nil {
		return nil, err
	}
	plan, err := folder.Scan(path)
	if err != nil {
		return nil, folderReadFailure(err)
	}
	return &source{name: cmp.Or(name, filepath.Base(abs)), plan: plan}, nil
}

// folderReadFailure converts an error from reading a folder to a cli.Failure.
func folderReadFailure(err error) error {
	if why, ok := errors.AsType[folder.Refusal](err); ok {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "bad_folder", Message: why.Error()}
	}
	return &cli.Failure{Exit: cli.ExitFailed, Code: "read", Message: "cannot read the whole folder: " + err.Error(), Hint: "nothing was sent; fix that and try again"}
}

// sendFolder packs a folder and passes the stream to the function send as a request body. If
// packing fails, the body ends early and the node sends nothing.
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
		return folderReadFailure(fault)
	}
	return err
}

// withReport adds the report on packing a folder to the node's JSON response, raw. The node
// itself never sees that report.
func withReport(raw []byte, report folder.Report) ([]byte, error) {
	var answer map[string]json.RawMessage
	err := cli.DecodeRaw(raw, &answer)
	if err != nil || answer == nil {
		return raw, err
	}
	if answer["folder"], err = json.Marshal(report); err != nil {
		return nil, err
	}
	return json.Marshal(answer)
}

// writeFolder unpacks a folder from r to result.Path, and fills in the rest of result.
func writeFolder(result *written, r io.Reader, force bool) error {
	result.Path = filepath.Clean(result.Path)
	report, kept, err := folder.Unpack(r, result.Path, force)
	if why, ok := errors.AsType[folder.Refusal](err); ok {
		return &cli.Failure{Exit: cli.ExitFailed, Code: "bad_folder", Message: why.Error(), Hint: "nothing was written; ask its sender for it again"}
	}
	if err != nil {
		return cli.CannotWrite(result.Path, err)
	}
	result.Folder = &report
	result.Bytes = report.Bytes
	result.Kept = kept
	return nil
}

func folderText(r folder.Report) string {
	if r.Files == 1 {
		return "a folder of 1 file, " + cli.BytesText(r.Bytes)
	}
	return fmt.Sprintf("a folder of %d files, %s", r.Files, cli.BytesText(r.Bytes))
}

// showOddEntries lists the entries of a folder that were left out or renamed.
func showOddEntries(a *cli.App, r folder.Report) {
	for _, o := range r.LeftOut {
		a.Printf("left out: %s: %s\n", cli.Clean(o.Path), o.Why.Text())
	}
	for _, n := range r.Renamed {
		a.Printf("renamed: %s -> %s\n", cli.Clean(n.Path), cli.Clean(n.As))
	}
}
