package delivery

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/history"
)

// innerOf returns what is encrypted of a message. A TAK client's id serves clients that also hear
// the text by multicast. It takes 18 B, so it is left out where only packet radios lead to the readers.
// The shorter id of a gateway's text stays, for repeatsGateway.
func (ob *outbox) innerOf(r *history.Record, e envelope.EpochID) (envelope.Inner, error) {
	if len(r.Talk.ClientID) >= 16 && ob.epochs.PathIn(e).PacketOnly &&
		ob.epochs.Form(e, content.TypeText, r.Prec) != envelope.FormStandard && !slices.ContainsFunc(ob.addressees(r), ob.hostedHere) {
		r = new(*r)
		r.Talk.ClientID = nil
	}
	return r.Inner()
}

// tooCompact tells whether a message is compact, and a reader who lacks it has since gone back
// to a release that drops that form.
func (pr *progress) tooCompact(r *history.Record) bool {
	return r.Form != envelope.FormStandard && !r.Live() && slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool {
		reader, valid := pr.Cfg.Roster.Device(d.ID)
		return valid && !d.Got && !pr.Cfg.Roster.Understands(reader.User, uint64(content.KindCompact))
	})
}
