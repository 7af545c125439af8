package rules

import (
	"maps"
	"strings"

	"outrider/node/chat"
	"outrider/offline/policy"
)

// withGatewayIDs returns q with the names in the option tak-gateway replaced by user ids, because
// another user may get a name later.
func (d Service) withGatewayIDs(q NewConfig) (NewConfig, error) {
	const option = "tak-gateway"
	value := q.Settings[option]
	if value == "" || value == policy.None {
		return q, nil
	}
	if q.Group == policy.Default {
		return q, &chat.Plain{Text: option + " is for named people: set it for a group other than default", Is: chat.ErrInvalid}
	}
	var ids []string
	for name := range strings.SplitSeq(value, ",") {
		id, err := d.findUser(strings.TrimSpace(name))
		if err != nil {
			return q, err
		}
		ids = append(ids, id.String())
	}
	q.Settings = maps.Clone(q.Settings)
	q.Settings[option] = strings.Join(ids, ",")
	return q, nil
}

// defaultTAKEmergencies lets emergencies leave when a group gets a gateway, and forgets that when it
// loses the last. A group that has one already exports no more unless q asks for it.
func defaultTAKEmergencies(s *policy.Switches, hadGateway bool, q NewConfig) {
	_, asked := q.Settings["tak-emergencies"]
	hasGateway := s.TAKGateways != ""
	switch {
	case asked || hasGateway == hadGateway || s.TAKEmergencies == policy.Off:
	case hasGateway:
		s.TAKEmergencies = policy.On
	default:
		s.TAKEmergencies = ""
	}
}
