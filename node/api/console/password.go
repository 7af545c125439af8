package console

import (
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

func (c *Console) passwordRoutes() (t httpd.Table) {
	if c.ChangePassword == nil {
		return nil
	}
	t.Handle("POST /v1/admin/password", httpd.Admins, httpd.JSON(c.changePassword)).Describe(httpd.Doc{
		Summary: "Change the admin password", Request: wire.NewAdminPassword{},
		Text: "Takes the typed `admin_password` and the new `password`. All admin tokens of this node end, and an unlocked " +
			"admin key is locked. On the socket, the admin page's session ends too. 2FA stays as it is.",
	})
	return t
}

func (c *Console) changePassword(r *httpd.Request) (any, error) {
	var in wire.NewAdminPassword
	if err := c.server.Body(r.Request, &in); err != nil {
		return nil, err
	}
	if in.AdminPassword == "" || len(in.AdminPassword) > maxPassword {
		return nil, invalid("admin_password must have 1 to %d bytes", maxPassword)
	}
	if err := httpd.CheckNewPassword(in.Password, c.Home.Network().Name); err != nil {
		return nil, err
	}
	err := c.ChangePassword(r.Context(), []byte(in.AdminPassword), []byte(in.Password))
	if err == nil && !r.Kind.Has(httpd.AdminPage) {
		c.slot.end(nil)
	}
	return nil, err
}
