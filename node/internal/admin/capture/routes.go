package capture

import (
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the routes that erase this node, and those that erase or recover another.
func Routes(e *Eraser, a Admin) (t httpd.Table) {
	t.Handle("POST /v1/erase/prepare", httpd.Member, httpd.JSON(e.prepare), httpd.PerItem("may-erase")).Describe(httpd.Doc{
		Summary: "Prepare to erase this node", Request: wire.ErasePassword{}, Response: wire.EraseConfirmation{},
		Text: "Takes the user's `password`, and needs the policy option `may-erase`. The `confirmation` is valid for one " +
			"minute and one attempt.",
	})
	t.Handle("POST /v1/erase", httpd.Member, e.confirm, httpd.PerItem("may-erase")).Describe(httpd.Doc{
		Summary: "Erase this node", Request: wire.EraseConfirmation{},
		Text: "Does what `outrider destroy` does, for all users of the node. The response means that erasing begins.",
	})
	t.Handle("POST /v1/admin/erase", httpd.Admins, httpd.Posted(a.orderErase)).Describe(httpd.Doc{
		Summary: "Order a revoked node to erase itself", Request: wire.EraseOrder{}, Response: wire.EraseOrder{},
		Text: "Takes `node` (at least 8 characters of its id), `dry_run`, and the typed `admin_password` of an admin with " +
			"all roles. Returns the whole id. The node confirms nothing.",
	})
	t.Handle("POST /v1/admin/storage/recover", httpd.Admins, httpd.Posted(a.recoverNode)).Describe(httpd.Doc{
		Summary: "Get the words that unlock a node", Request: wire.StorageRecovery{}, Response: wire.StorageRecovered{},
		Text: "Takes the `request` from a locked start page, and the typed `admin_password` of an admin with all roles. The " +
			"request of a revoked node is `409`.",
	})
	return t
}
