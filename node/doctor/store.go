package doctor

import (
	"context"

	"outrider/node/api/wire"
)

// checkStore reports the quotas of the running node's store that are full.
func checkStore(_ context.Context, e Env) (out []Finding) {
	for _, s := range e.Running.Shares {
		what, key := "Messages", "store.limit_mb"
		switch s.Kind {
		case "relayed":
			what = "Messages that came from other nodes"
		case "files":
			what, key = "Files", "store.files_limit_mb"
		}
		out = append(out, found("store-full", "what", what, "used", formatBytes(s.Used), "limit", formatBytes(s.Limit), "key", key))
	}
	return out
}

// checkFileSpace reports file transfers that wait for space or have failed. It names no user,
// because findings go into support reports.
func checkFileSpace(_ context.Context, e Env) (out []Finding) {
	for _, w := range e.Running.Warnings {
		missing := formatBytes(w.Bytes + 999_999)
		switch w.Code {
		case wire.FilesWaitDisk:
			out = append(out, found("files-wait-disk", "missing", missing, "dir", e.Dir))
		case wire.FilesWaitLimit:
			out = append(out, found("files-wait-limit", "missing", missing))
		case wire.FileFailed:
			out = append(out, found("file-failed"))
		case wire.FilesWaitElsewhere:
			out = append(out, found("files-wait-elsewhere", "missing", missing))
		}
	}
	return out
}
