package node

import (
	"testing"

	"outrider/node/admin"
	"outrider/node/config"
	"outrider/node/internal/httpapi/apierr"
)

// Two keyboards write one name in two forms of Unicode: that is one person.
func TestOneNameInTwoFormsIsGivenOnce(t *testing.T) {
	h, _, _ := founded(t)
	add := func(name string) error {
		_, err := AddUser(t.Context(), h, config.Default(), admin.NewUser{Name: name, Here: true, AdminPassword: []byte(adminPassword), Password: []byte(carolPassword)})
		return err
	}
	if err := add("Jose\u0301"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"Jos\u00e9", "JOSE\u0301", "jos\u00e9"} {
		wantError(t, add(name), apierr.ErrConflict)
	}
}
