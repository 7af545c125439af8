package policy

import "testing"

const pixel = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNkYPhfDwAChwGA60e6kgAAAABJRU5ErkJggg=="

func TestLimitedAdminsNameNoProviderAndEraseNoKeys(t *testing.T) {
	v := set(t, Default, "sso-provider", "https://id.example a", "erase-after", "3", "lockout-after", "5")
	v.Limited = true
	if s := Judge([]Version{v}).Network(); s.SSOProvider != "" || s.EraseAfter != 0 || s.LockoutAfter != 5 {
		t.Errorf("%+v", s)
	}
}
