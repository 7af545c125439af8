package rules

import (
	"testing"

	"outrider/offline/policy"
)

func TestOnlyANewGatewayPolicyExportsEmergenciesByDefault(t *testing.T) {
	for name, c := range map[string]struct {
		hadGateway    bool
		gateways, was string
		asked         map[string]string
		want          string
	}{
		"the first gateway":     {gateways: "tower", want: policy.On},
		"an existing policy":    {hadGateway: true, gateways: "mast", want: ""},
		"an earlier refusal":    {gateways: "tower", was: policy.Off, want: policy.Off},
		"left unset on purpose": {gateways: "tower", asked: map[string]string{"tak-emergencies": "unset"}, want: ""},
		"the last gateway goes": {hadGateway: true, was: policy.On, want: ""},
		"no gateway":            {want: ""},
	} {
		s := policy.Switches{TAKGateways: c.gateways, TAKEmergencies: c.was}
		defaultTAKEmergencies(&s, c.hadGateway, NewConfig{Settings: c.asked})
		if s.TAKEmergencies != c.want {
			t.Errorf("%s: tak-emergencies = %q, want %q", name, s.TAKEmergencies, c.want)
		}
	}
}
