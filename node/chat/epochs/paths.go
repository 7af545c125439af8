package epochs

import (
	"outrider/mesh/envelope"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/paths"
)

// PathIn returns the path of the messages in an epoch.
func (ep *Epochs) PathIn(e envelope.EpochID) paths.Path {
	info, _ := ep.Ring.Info(e)
	return ep.PathAmong(info.Members...)
}

// PathAmong returns the path to some members of an epoch. It does not use the keyring.
func (ep *Epochs) PathAmong(members ...envelope.Member) paths.Path {
	return ep.Cfg.PathTo(ep.ReadersAmong(members)...)
}

// ReadersAmong describes the members of an epoch other than this device.
func (ep *Epochs) ReadersAmong(members []envelope.Member) []paths.Reader {
	devices := make([]chat.Device, 0, len(members))
	for _, m := range members {
		if m.Device == ep.Device || ep.arch.isPlaceholder(m) {
			continue
		}
		d, _ := ep.Cfg.Roster.Device(m.Device)
		d.User = m.User
		devices = append(devices, d)
	}
	return ep.Cfg.ReadersAt(devices)
}
