package modem

import (
	"cmp"
	"fmt"
	"slices"

	"outrider/mesh/sim/air"
)

// appHint follows advice that needs the app: firmware up to 2.7 turns Bluetooth off for a serial client.
const appHint = " If the app cannot connect, unplug the device from the node and restart it."

const codeLocked = "locked"

// An inspection collects the findings in a Meshtastic device's settings.
type inspection struct {
	*meshtasticSettings
	carrier    int // index of the channel for frames; -1 if it is missing
	wanted     string
	hops       int
	configured air.Region
	silent     bool
	overTCP    bool

	findings []Finding
}

// run returns all findings, the most serious first.
func (in *inspection) run() []Finding {
	if in.locked() {
		in.report(Fatal, codeLocked, "lockdown", "hides the device's channels, and it passes no packets to the node", "Turn lockdown off, or install the standard firmware.")
		return in.findings
	}
	in.checkTransmitter()
	in.checkCarrier()
	in.checkRelaying()
	in.checkReception()
	in.checkFrequency()
	in.checkPower()
	in.checkPosition()
	in.checkBroadcasts()
	in.checkNetwork()
	in.checkAccess()
	sortFindings(in.findings)
	return in.findings
}

// report adds a finding that the node does not correct.
func (in *inspection) report(level Level, code, setting, what, fix string) {
	in.findings = append(in.findings, newFinding(level, code, setting, what, fix))
}

// propose adds a finding about the setting of the first edit, whose value is called safe.
func (in *inspection) propose(level Level, code, what, safe string, edits ...edit) {
	f := newFinding(level, code, edits[0].name, what, "Set it to "+safe+".")
	switch {
	case in.isSet(managedMode):
		f.Fix = "The device is managed remotely: have its administrator set it to " + safe + "."
	case in.sections[edits[0].section] != nil: // writing a section that was not read would reset it
		f.Safe, f.edits = safe, edits
	}
	in.findings = append(in.findings, f)
}

// proposeOff adds a finding if the setting is on, or holds a text or a list.
func (in *inspection) proposeOff(level Level, code string, s setting, consequence string) {
	switch {
	case in.value(s) != 0:
		in.propose(level, code, "is on, so "+consequence, "off", edit{s, 0})
	case in.isSet(s):
		in.propose(level, code, "is set, so "+consequence, "empty", edit{s, 0})
	}
}

func (in *inspection) checkTransmitter() {
	const amateurFix = "Turn off licensed mode and choose a licence-free region in the Meshtastic app." + appHint
	switch region := in.lora().uint(loraRegion); {
	case region == 0:
		in.report(Fatal, "no-region", "lora.region", "is not set, so the device does not transmit", "Set the LoRa region in the Meshtastic app."+appHint)
	case slices.Contains(amateurRegions, region):
		in.report(Fatal, "amateur", "lora.region", "is an amateur band, where encryption is forbidden", amateurFix)
	case in.amateur:
		in.report(Fatal, "amateur", "owner.is_licensed", "is on, and amateur radio forbids encryption", amateurFix)
	case !in.transmits() && !in.silent:
		in.propose(Fatal, "transmit-off", "is off, so the device does not transmit", "on", edit{transmitEnabled, 1})
	}
	if name, _ := in.modulation(); name == "unknown" {
		in.report(Warning, "preset", "lora.modem_preset", "is unknown, so the node assumes a very slow one", "Choose a common preset, such as LongFast.")
	}
}

func (in *inspection) checkCarrier() {
	if in.carrier < 0 {
		in.findings = append(in.findings, Finding{Problem: *noChannel(in.wanted), Level: Fatal, Setting: "channel"})
		return
	}
	name, carrier := fmt.Sprintf("channel.%d", in.carrier), in.channel(in.carrier)
	for i := range in.carrier {
		if in.channel(i) == carrier {
			in.report(Fatal, "duplicate-channel", name, fmt.Sprintf("has the name and key of channel %d, which receives all its frames", i), fmt.Sprintf("Give the radio --channel %d.", i))
			break
		}
	}
	if carrier.public() {
		in.report(Disclosure, "public-channel", name+".psk", "is no private key: messages stay encrypted, but anybody can recognise the traffic",
			"Add a channel with a random key in the Meshtastic app, and share it with all your devices."+appHint)
	}
}

// checkRelaying keeps the device's duty cycle for the node. The device relays without asking the node, and once
// it has reached the legal limit, it refuses even urgent frames for up to an hour.
func (in *inspection) checkRelaying() {
	// LOCAL_ONLY relays the packets of all the device's channels, so those of strangers on a public one.
	safe, safeName := edit{rebroadcastMode, rebroadcastNone}, "NONE"
	if in.hops > 0 && len(in.publicChannels()) == 0 {
		safe, safeName = edit{rebroadcastMode, rebroadcastLocal}, "LOCAL_ONLY"
	}
	role, mode := in.value(deviceRole), in.value(rebroadcastMode)
	relays := role != roleMute && mode != rebroadcastNone
	switch {
	case mode == rebroadcastCore:
		in.propose(Fatal, "rebroadcast", "is CORE_PORTNUMS_ONLY, as the ROUTER role sets it, so the device discards all of Outrider's frames", safeName, safe)
	case mode == rebroadcastKnown:
		in.propose(Fatal, "rebroadcast", "is KNOWN_ONLY, so the device discards the frames of every device whose name it has not heard", safeName, safe)
	case relays && int(mode) != safe.value:
		in.propose(Warning, "relays", "lets the device relay other people's packets, which can use up its airtime and block even FLASH messages", safeName, safe)
	case in.hops > 0 && mode == rebroadcastNone:
		in.report(Note, "no-relay", rebroadcastMode.name, "is NONE, so only the node relays frames, not its device", "")
	case in.hops > 0 && role == roleMute:
		in.report(Note, "no-relay", deviceRole.name, "is CLIENT_MUTE, so only the node relays frames, not its device", "")
	}
	if safe.value == rebroadcastNone && slices.Contains(routerRoles, role) {
		in.propose(Warning, "relays", "is that of a router, in which the device cannot stop relaying", "CLIENT_HIDDEN", edit{deviceRole, roleHidden})
	}
}

// checkReception finds further settings by which the device discards frames before the node sees them.
func (in *inspection) checkReception() {
	role := in.value(deviceRole)
	if in.value(signaturePolicy) == signaturesStrict {
		in.propose(Fatal, "signatures", "is STRICT, so the device discards all frames that are too long for its signature", "BALANCED", edit{signaturePolicy, signaturesBalanced})
	}
	if role == roleTracker || role == roleTAKTracker || role == roleSensor {
		in.proposeOff(Fatal, "sleeps", powerSaving, "a tracker or sensor sleeps between its reports and receives nothing")
	}
	if in.since(2, 8, 0) && in.isSet(rateWindow) && in.isSet(rateLimit) {
		in.propose(Warning, "rate-limit", fmt.Sprintf("is %d, so the device discards a busy neighbour's further frames, even urgent ones", in.value(rateLimit)), "0", edit{rateLimit, 0})
	}
	in.proposeOff(Warning, "ignored", ignoreIncoming, "the device discards all frames of the devices in that list")
	if len(in.ignored) > 0 {
		f := newFinding(Warning, "ignored", ignoredNodes, fmt.Sprintf("is on for %d of the known devices, so their frames are discarded", len(in.ignored)), "Set it to off.")
		if !in.isSet(managedMode) {
			f.Safe = "off"
		}
		in.findings = append(in.findings, f)
	}
	if in.edition >= firstEventEdition && in.edition < customEdition {
		in.report(Warning, "event-firmware", "firmware_edition", "is that of an event, and such builds may discard all of Outrider's frames", "Install the standard firmware.")
	}
}

// checkFrequency proposes no change, because one device alone would leave the others' frequency.
func (in *inspection) checkFrequency() {
	t, b := in.tuning(), in.band()
	if t.FrequencyHz == 0 {
		return
	}
	cause := ""
	for _, s := range []setting{frequencySlot, frequencyOffset, frequencyOverride} {
		if in.isSet(s) {
			cause = s.name
		}
	}
	if cause == "" && t.Slots > 1 && in.channel(in.primary()).name != "" {
		cause = fmt.Sprintf("channel.%d.name", in.primary())
	}
	allowed := in.configured
	if allowed.Name == "" {
		allowed = air.Region{Name: b.name, LowHz: int64(b.low * 1e6), HighHz: int64(b.high * 1e6)}
	}
	what := fmt.Sprintf("puts the device on %.3f MHz", float64(t.FrequencyHz)/1e6)
	switch {
	case allowed.HighHz > 0 && (t.FrequencyHz < allowed.LowHz || t.FrequencyHz > allowed.HighHz):
		in.report(Warning, "out-of-band", cmp.Or(cause, "lora.region"), what+", outside region "+allowed.Name,
			"Change it on all devices, or give the radio the --region that applies: licensed allows any frequency.")
	case cause != "":
		in.report(Note, "frequency", cause, what, "All your devices must show the same frequency.")
	}
}

func (in *inspection) checkPower() {
	power, limit := in.tuning().PowerDBm, cmp.Or(in.configured.PowerDBm, in.band().powerDBm)
	switch {
	case power > limit:
		in.propose(Warning, "power", fmt.Sprintf("is %d dBm, more than region %s allows", power, in.configured.Name), fmt.Sprint(limit), edit{transmitPower, limit})
	case power < min(limit, in.band().powerDBm):
		in.report(Note, "low-power", transmitPower.name, fmt.Sprintf("is %d dBm, below the region's limit, which may shorten the range", power), "")
	}
	if in.configured.Name != "licensed" && in.region(in.configured).DutyPercent < 100 {
		in.proposeOff(Warning, "duty-override", dutyOverride, "the device's own traffic can exceed the legal duty cycle")
	}
}
