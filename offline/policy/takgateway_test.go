package policy

import "testing"

func TestOnlyAFullAdminConnectsUsersToATAKServer(t *testing.T) {
	gateway := user(7).String()
	full := set(t, "a", "tak-gateway", gateway)
	limited, everybody := full, full
	limited.Limited = true
	limited.Sequence++
	limited.Members = append(full.Members[:1:1], user(2))
	everybody.Group, everybody.Members = Default, nil
	lost := Judge([]Version{full})
	lost.Lost = true
	for name, c := range map[string]struct{ got, want string }{
		"a member":                  {Judge([]Version{full, limited}).Policy(user(1)).TAKGateways, gateway},
		"added by a limited admin":  {Judge([]Version{full, limited}).Policy(user(2)).TAKGateways, ""},
		"signed by a limited admin": {Judge([]Version{limited}).Policy(user(1)).TAKGateways, ""},
		"the group default":         {Judge([]Version{everybody}).Policy(user(1)).TAKGateways, ""},
		"damaged policies":          {lost.Policy(user(1)).TAKGateways, ""},
	} {
		if c.got != c.want {
			t.Errorf("%s: gateways = %q, want %q", name, c.got, c.want)
		}
	}
}

func TestEmergenciesLeaveOnlyIfAFullAdminAgreesForEachGroup(t *testing.T) {
	on, undecided := set(t, "a", "tak-emergencies", On), set(t, "b", "files", Off)
	limited := on
	limited.Limited = true
	for name, c := range map[string]struct {
		versions []Version
		want     string
	}{
		"a full admin":            {[]Version{on}, On},
		"a limited admin":         {[]Version{limited}, ""},
		"another undecided group": {[]Version{on, undecided}, ""},
	} {
		if got := Judge(c.versions).Policy(user(1)).TAKEmergencies; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
