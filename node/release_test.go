package node

import (
	"fmt"
	"testing"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

// Bob writes while the admin's node is off, and is revoked before the two meet again.
func TestARevokedUserIsReadOnRequestAndComesBack(t *testing.T) {
	t.Parallel()
	c := newCouple(t)
	down(t, c.admin)
	c.bob.send(c.alice, "last report")
	down(t, c.bob)
	c.admin = up(t, c.admin.home, c.cfg)
	c.admin.login(c.alice, alicePassword)
	c.admin.mustPost("/v1/network/revocations", map[string]string{"kind": "user", "who": bobName, "admin_password": adminPassword})
	c.bob = up(t, c.bob.home, c.settings())
	wait.NoError(t, "the release", func() error {
		var out wire.Released
		if err := c.admin.do("POST", "/v1/users/"+c.user.String()+"/release", nil, &out); err != nil || out.Opened != 1 {
			return fmt.Errorf("%+v, %v", out, err)
		}
		return nil
	})
	c.admin.await("on the first day", "on the first day", "last report")

	var link struct{ Link, Password string }
	var code struct{ Code string }
	c.admin.must(c.admin.ask("POST", "/v1/network/users", map[string]any{"name": bobName, "again": true, "admin_password": adminPassword, "addrs": []string{"127.0.0.1:9"}}, &link))
	c.bob.must(c.bob.ask("POST", "/v1/codes", map[string]any{"link": link.Link, "link_password": link.Password}, &code))
	_, err := c.bob.redeem(code.Code, bobPassword, true)
	c.bob.must(err)
	c.bob.awaitState(c.bob.send(c.alice, "back again").ID, "delivered")
	down(t, c.admin, c.bob)
}
