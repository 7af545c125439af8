package envelope

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
)

// A Reporter is a signing key that a device has allowed to send reports, and nothing else.
// See REPORTS.md.
type Reporter struct {
	Device identity.DeviceID
	Key    identity.PrivateKey
	Grant  []byte // the device's signature of the public key
}

// NewReporter allows key to send reports in the name of a device.
func NewReporter(device, key identity.PrivateKey) Reporter {
	public := key.Public()
	grant := device.Sign(identity.DomainReportGrant, public[:])
	return Reporter{Device: device.Public().DeviceID(), Key: key, Grant: grant[:]}
}

// A Report is a position or an alarm that travels outside any epoch.
type Report struct {
	Kind     identity.ConversationKind `cbor:"1,keyasint,omitempty"`
	To       [16]byte                  `cbor:"2,keyasint"` // a room, or the other user
	Sent     uint64                    `cbor:"3,keyasint"` // ms since 1970
	Unsure   bool                      `cbor:"4,keyasint,omitempty"`
	Location []byte                    `cbor:"5,keyasint,omitempty"` // an alarm may have none
	Alarm    uint64                    `cbor:"6,keyasint,omitempty"` // the emergency's number; 0 in a position
}

type reportFrame struct {
	Report Report   `cbor:"1,keyasint"`
	Device [16]byte `cbor:"2,keyasint"`
	Key    [32]byte `cbor:"3,keyasint"`
	Grant  []byte   `cbor:"4,keyasint"`
}

// Seal encrypts a report to a device's prekey, which the caller has verified. The function header
// returns the header of the bundle.
func (rp Reporter) Seal(network identity.NetworkID, to identity.PrekeyBundle, r Report, header func(PurgeKey) ([]byte, error)) ([]byte, error) {
	enc, w, err := encapsulate(network, to.Device, to.Number, to.Public)
	if err != nil {
		return nil, err
	}
	raw, err := header(w.purge())
	if err != nil {
		return nil, err
	}
	fields, err := identity.Marshal(reportFrame{r, rp.Device, rp.Key.Public(), rp.Grant})
	if err != nil {
		return nil, err
	}
	signature := rp.Key.Sign(identity.DomainReport, slices.Concat(to.Device[:], enc, fields))
	var standard Padding
	plain, err := pad(standard, fields, signature[:])
	if err != nil {
		return nil, err
	}
	return export(w.x, identity.LabelReportSeal).seal(slices.Clip(enc), plain, frameAAD(raw)), nil
}

// OpenReport decrypts and authenticates a report, and changes nothing. The caller fills in the
// message's Inner, and does not pass it to Accept. Its Epoch is unique, and names no real epoch.
func (k *Keyring) OpenReport(tag identity.Tag, header, payload []byte) (Report, *Opened, error) {
	k.lock()
	defer k.mu.Unlock()
	number, ok := k.prekeys.Number(tag)
	if !ok || len(payload) < encSize+aeadExtra {
		return Report{}, nil, malformed("open report")
	}
	enc := payload[:encSize]
	for seed, err := range k.prekeys.Seeds(number) {
		if err != nil {
			return Report{}, nil, fmt.Errorf("envelope: open report: %w", err)
		}
		w, err := decapsulate(k.self.Network, k.self.Device, number, seed, enc)
		clear(seed[:])
		if err != nil {
			return Report{}, nil, err
		}
		plain, err := export(w.x, identity.LabelReportSeal).open(payload[encSize:], frameAAD(header))
		if err == nil {
			return k.self.readReport(k.self.Device, enc, plain, w.purge())
		}
	}
	return Report{}, nil, forged("open report: seal")
}

// SealSpare encrypts a report for an archive user who has no usable prekey. It encrypts to a
// new key of no device, and returns that key.
func (rp Reporter) SealSpare(network identity.NetworkID, r Report, header func(PurgeKey) ([]byte, error)) ([]byte, SpareKey, error) {
	var seed key
	rand.Read(seed[:])
	public, err := prekey.Public(seed)
	if err != nil {
		return nil, SpareKey{}, err
	}
	payload, err := rp.Seal(network, identity.PrekeyBundle{Public: public}, r, header)
	return payload, new(epoch).spareKey(seed), err
}

// OpenSpareReport is OpenReport for the result of SealSpare.
func (k *Keyring) OpenSpareReport(spare SpareKey, header, payload []byte) (Report, *Opened, error) {
	k.lock()
	defer k.mu.Unlock()
	if len(payload) < encSize+aeadExtra {
		return Report{}, nil, malformed("open report")
	}
	var nobody identity.DeviceID
	w, err := decapsulate(k.self.Network, nobody, 0, spare.message(), payload[:encSize])
	if err != nil {
		return Report{}, nil, err
	}
	plain, err := export(w.x, identity.LabelReportSeal).open(payload[encSize:], frameAAD(header))
	if err != nil {
		return Report{}, nil, forged("open report: seal")
	}
	return k.self.readReport(nobody, payload[:encSize], plain, w.purge())
}

func (s *Self) readReport(to identity.DeviceID, enc, plain []byte, purge PurgeKey) (Report, *Opened, error) {
	var f reportFrame
	fields, signature, err := unpad(plain, sigSize)
	if errors.Join(err, identity.UnmarshalOpen(fields, &f)) != nil {
		return Report{}, nil, malformed("report")
	}
	sender, known := s.Lookup.Device(f.Device)
	if !known {
		return Report{}, nil, &UnknownDevice{f.Device}
	}
	if !sender.Key.Verify(identity.DomainReportGrant, f.Key[:], f.Grant) ||
		!identity.PublicKey(f.Key).Verify(identity.DomainReport, slices.Concat(to[:], enc, fields), signature) {
		return Report{}, nil, forged("open report: signature")
	}
	id := identity.Hash(identity.LabelReportID, fields)
	return f.Report, &Opened{
		Epoch: EpochID(id[:8]), Device: f.Device, User: sender.User, Index: liveBit, Live: true, ReaderPurges: true, PurgeKey: purge,
		ReportTo: identity.Conversation{Kind: f.Report.Kind, ID: f.Report.To},
	}, nil
}
