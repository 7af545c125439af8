package wire

import (
	"fmt"
	"slices"
	"strings"
)

const expiredHint = "check the date here and on the admin's node, and confirm it on both (outrider clock confirm); then bring them into contact. If that does not renew it, the admin runs outrider admit list"

// knownWarnings lists every warning. A code never changes its meaning.
var knownWarnings = []struct{ Code, Message, Hint string }{
	{"age_uncertain", "how long this node was switched off is not known: messages may live longer here than meant", "nothing is lost; connect GPS or NTP and it is counted"},
	{"clock_behind", "this node's clock is behind a time that an admin has signed", "set the clock, or if it is right confirm today's date (outrider clock confirm); until then no certificates are issued here"},
	{"clock_disputed", "an admin has signed a date that is ahead of this node's clock; the node keeps to its own", "check the clock and set it if it is wrong, then confirm today's date (outrider clock confirm)"},
	{"clock_disagrees", "two sources of time disagree by more than two minutes", "outrider doctor names them; correct the wrong one, or confirm today's date here (outrider clock confirm)"},
	{"clock_phone_differs", "a phone's clock differs from this node's confirmed time by more than two minutes", "nothing is lost; correct the phone's clock, or this node's if that is the wrong one"},
	{"clock_provisional", "this node shows the time of another member or a phone, but dates invitations and judges certificates by its own clock, which differs by more than an hour", "check the time, then confirm today's date (outrider clock confirm)"},
	{"storage_lock_required", "a policy requires a storage lock, and this node has none", "stop the node and run outrider storage lock"},
	{"clock_unconfirmed", "nothing has confirmed this node's clock since it started", "nothing is lost; connect GPS or NTP, or confirm today's date (outrider clock confirm)"},
	{"config_conflict", "two versions of a group's policy carry one number and differ; the stricter value of each field is in force", "ask the admins whether both are theirs; outrider policy list shows which"},
	{"config_merged", "admins changed a group's policy concurrently; the changes were merged, and removals and stricter values won", "check it with outrider policy list, then confirm it with outrider policy set GROUP"},
	{"config_past_date", "a security group's active policy has expired", "it stays in force; ask the admin for a newer one (outrider policy list)"},
	{"config_unverified", "a policy was applied while the clock was not confirmed; its dates are judged again when it is", "connect GPS or NTP"},
	{"config_waits", "a policy allows forwarding out of the network, but that stays off until this node's clock is confirmed", "check the clock, then confirm today's date (outrider clock confirm)"},
	{"device_ends", "a user's device certificate expires within 30 days", "the user logs in on this node once"},
	{"disk_failing", "this node cannot write to its disk: no message can be sent, received or marked here", "check the disk (dmesg, df, mount); the node restarts by itself once the disk works; outrider doctor tells more"},
	{"disk_full", "the disk of this node is nearly full: what is here can be read, but new messages and files are refused", "free space on the disk; the node resumes automatically"},
	{FileFailed, "a file for a user of this node has failed: it is damaged on its sender's node", "ask its sender to send it again, and delete the failed message; outrider file list shows which"},
	{"files_repaired", "files of this node were corrupt on disk, and were repaired as far as possible", "outrider doctor tells which; check the disk, and remove the note with outrider doctor --repair --forget"},
	{FilesWaitDisk, "files wait for {size} of space on this node's disk", "free that much; the transfers resume automatically"},
	{FilesWaitLimit, "files wait for {size} of space on this node, whose limit for files is reached", "raise store.files_limit_mb by twice as much, and restart the node"},
	{FilesWaitElsewhere, "a file waits for {size} of space on the node of {name}", "have space freed there; the transfer resumes automatically"},
	{"join_unverified", "this node joined while its clock was not confirmed; the link's validity is checked when it is", "connect GPS or NTP, or ask the admin for outrider admit accept"},
	{"board_replaced", "this node was replaced by one restored from its backup; messages can be read here, but not sent", "use the other machine; if that one is gone, stop this node, outrider restore --here, outrider up"},
	{"old_board", "the machine that this node was restored from has reappeared; it no longer sends messages", "keep using this node; messages that only the old machine holds can be read there until they expire"},
	{"join_void", "the join link of this node had expired when it was used, so it cannot connect to other nodes", "ask the admin for a new link, then outrider join; what is stored here is kept"},
	{"members_end", "certificates of users or nodes expire within 30 days, or have expired, and are not renewed automatically", "outrider admit list says whose, and what to do"},
	{"node_ends", "this node's certificate expires within 30 days", "it is renewed automatically once the admin's node is up; then meet any node, or bring a USB drive from one"},
	{"node_expired", "this node's certificate has expired, so other nodes may refuse it", expiredHint},
	{"node_revoked", "this node is revoked, so other nodes and the core refuse it", "erase it (outrider destroy), and ask an admin for a new join link"},
	{"page_shared", "this device opened the web app with the CA that all nodes of the network share, so any of them can impersonate it", "open /install/ in the web app and install this node's own certificate"},
	{"archive_stops", "this node's keys of the archive expire within five days, and the policy then allows only emergencies", "bring this node into contact with the archive, if only by USB drive; or an admin runs outrider policy set default --archive-absent send"},
	{"archive_stops_elsewhere", "some users have long been out of contact; without new keys of the archive, their nodes may allow only emergencies, now or within days", "outrider doctor names them; bring their nodes into contact with the archive, if only by USB drive"},
	{"archive_refuses", "this node has no current keys of the archive, so the policy allows only emergencies", "bring this node into contact with the archive, if only by USB drive; or an admin runs outrider policy set default --archive-absent send"},
	{"policy_lost", "this node's policies were damaged on its disk: files and positions are refused until they come again", "meet another node; a policy that came by link or file is applied again with outrider policy apply"},
	{"radio_discloses", "a radio of this node discloses information because of its own settings; messages stay encrypted", "outrider radio list names the settings, and outrider radio audit NAME --fix corrects most"},
	{"radio_position", "a radio of this node is set to tell its position to anybody", "run outrider radio audit NAME --fix, or switch the device off"},
	{"renewal_off", "no certificate of this network renews itself yet", "type the admin password once: outrider admit renew"},
	{"store_full", "this node's store is more than 90 % full; messages and files that do not fit are refused", "outrider doctor tells what fills it; raise store.limit_mb or store.files_limit_mb, or bring the node in range of its messages' recipients"},
	{"user_ends", "the certificate of a user of this node expires within 30 days", "it is renewed automatically once the admin's node is up; then meet any node, or bring a USB drive from one"},
	{"user_expired", "the certificate of a user of this node has expired", expiredHint},
}

// noteCodes lists the states that are normal on a node without NTP or GPS.
var noteCodes = []string{"age_uncertain", "clock_phone_differs", "clock_unconfirmed", "config_unverified", "join_unverified"}

// Warned returns the warnings with the given codes, and skips unknown codes. For "disk_full",
// missingBytes is how much space must be freed.
func Warned(codes []string, missingBytes uint64) []Warning {
	out := []Warning{}
	for _, w := range knownWarnings {
		for _, c := range codes {
			if c != w.Code {
				continue
			}
			v := Warning{Code: w.Code, Message: w.Message, Hint: w.Hint, Note: slices.Contains(noteCodes, c)}
			if c == "disk_full" && missingBytes > 0 {
				v.Bytes = missingBytes
				v.Hint = fmt.Sprintf("free %d MB on the disk; the node resumes automatically", (missingBytes+999_999)/1_000_000)
			}
			out = append(out, v)
		}
	}
	return out
}

// The codes of the warnings about files that wait for space.
const (
	FilesWaitDisk      = "files_wait_disk"
	FilesWaitLimit     = "files_wait_limit"
	FilesWaitElsewhere = "files_wait_elsewhere"
)

// FilesWait returns the warning with one of the FilesWait codes, given the number of bytes that
// are lacking. With FilesWaitElsewhere, userName is the user on whose node the space is
// lacking.
func FilesWait(code string, bytes uint64, userName string) Warning {
	w := Warned([]string{code}, 0)[0]
	w.Bytes, w.Name = bytes, userName
	w.Message = strings.NewReplacer("{size}", fmt.Sprintf("%d MB", (bytes+999_999)/1_000_000), "{name}", userName).Replace(w.Message)
	return w
}

// FileFailed is the code of the warning about an incoming file that is damaged on its sender's node.
const FileFailed = "file_failed"
