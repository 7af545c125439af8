package status

import (
	"maps"
	"slices"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// spaceWarnings tells of the files that wait for space. To whom a user sends files is shown
// only to that user and to the operator.
func spaceWarnings(st Status, r *httpd.Request) (list []wire.Warning) {
	if st.LacksDisk > 0 {
		list = append(list, wire.FilesWait(wire.FilesWaitDisk, st.LacksDisk, ""))
	}
	if st.LacksQuota > 0 {
		list = append(list, wire.FilesWait(wire.FilesWaitLimit, st.LacksQuota, ""))
	}
	most := map[string]uint64{}
	for _, s := range st.RemoteShortages {
		if r.Kind.Has(httpd.Operator) || r.Kind.Has(httpd.Users) && r.User == s.Sender {
			most[s.Recipient] = max(most[s.Recipient], s.Bytes)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(most)) {
		list = append(list, wire.FilesWait(wire.FilesWaitElsewhere, most[name], name))
	}
	return list
}
