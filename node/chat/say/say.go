// Package say holds the node's status messages for users, such as why a message is delayed.
// Each is a [Sentence]: a stable code with arguments, which [Sentence.In] renders in a
// language.
package say

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"outrider/node/lang"
)

// A Sentence is a status message for a user, as a stable code with arguments, so that every
// client can render it in its user's language. Arguments are strings, lists of strings, and
// integers; only kbps may be a fraction. An argument whose name ends in _s is in seconds, one
// ending in _bytes is in bytes, and n selects the plural form.
type Sentence struct {
	Code string
	Args map[string]any
}

// A template is the English text of a sentence; package lang has the other languages. Arguments
// are named in braces. The first field is the singular form, which is used if it is set and the
// argument n is 1.
type template struct{ one, other string }

// Languages lists the codes of the languages that In supports.
var Languages = lang.Codes()

// String renders the sentence in English.
func (s Sentence) String() string { return s.In("en") }

// In renders the sentence in a language, or in English if there is no translation. For an
// unknown code it returns the code.
func (s Sentence) In(language string) string {
	en, ok := sayEN[s.Code]
	if !ok {
		return s.Code
	}
	l := lang.Of(language)
	text, ok := l.Page["why."+s.Code]
	if !ok {
		l, text = lang.Of(lang.English), lang.Text{"one": cmp.Or(en.one, en.other), "other": en.other}
	}
	form := text["other"]
	if n, ok := count(s.Args["n"]); ok {
		form = l.Form(text, n)
	}
	return lang.Fill(form, func(name string) string { return argument(l, name, s.Args[name]) })
}

// Known tells whether there is a sentence with a code.
func Known(code string) bool {
	_, ok := sayEN[code]
	return ok
}

// argument formats one argument for language l.
func argument(l *lang.Language, name string, v any) string {
	n, number := count(v)
	switch {
	case number && strings.HasSuffix(name, "_s"):
		return spanIn(l, time.Duration(n)*time.Second)
	case number && name != "kbps":
		return fmt.Sprint(n)
	}
	switch v := v.(type) {
	case []string:
		return strings.Join(v, ", ")
	case []any: // as it comes from JSON
		names := make([]string, len(v))
		for i, x := range v {
			names[i] = fmt.Sprint(x)
		}
		return strings.Join(names, ", ")
	case nil:
		return "?"
	}
	return fmt.Sprint(v)
}

// count reads an integer argument, also as it comes from JSON.
func count(v any) (n int64, ok bool) {
	switch v := v.(type) {
	case int:
		return int64(v), true
	case int64:
		return v, true
	case uint64:
		return int64(v), true
	case float64:
		return int64(v), true
	}
	return 0, false
}

// spanIn formats a duration in language l, in a single unit.
func spanIn(l *lang.Language, d time.Duration) string {
	key, unit := "span.d", 24*time.Hour
	switch {
	case d < 2*time.Minute:
		key, unit = "span.s", time.Second
	case d < 2*time.Hour:
		key, unit = "span.min", time.Minute
	case d < 48*time.Hour:
		key, unit = "span.h", time.Hour
	}
	return l.Count(l.Node[key], int64(max(0, d/unit)))
}

// all returns a template that has no separate singular form.
func all(s string) template { return template{other: s} }

// sayEN holds the English sentences by code. A code never changes its meaning; API.md lists them.
var sayEN = map[string]template{
	"here":           all("The message is here."),
	"synced":         all("Another of your devices sent the message; that device knows more."),
	"taken_back":     all("The sender recalled the message; its content was erased."),
	"burned":         all("The message was erased after reading, as its sender asked."),
	"lapsed":         all("The message expired before you read it; its content was erased."),
	"file_bad":       all("The file is not what its sender announced."),
	"file_here":      all("{have_bytes} of {total_bytes} bytes of the file are here."),
	"file_next":      all("The rest comes with contacts to nodes that have it, in any order and over any number of contacts."),
	"ask_again":      all("Ask for it again."),
	"came":           {"It was sent {sent_s} ago and came here {came_s} ago, over 1 link.", "It was sent {sent_s} ago and came here {came_s} ago, over {n} links."},
	"sent":           all("Sent {age_s} ago, precedence {precedence}."),
	"sent_now":       all("Sent just now, precedence {precedence}."),
	"time_over":      all("It has expired."),
	"shredded_in":    all("It is erased in {left_s}."),
	"expires_in":     all("It expires in {left_s}."),
	"keys_revoked":   all("The certificates of {name} were revoked."),
	"keys_ended":     all("The certificate of {name} has expired. The message waits for the next one, which the admin's node issues. Guests get none."),
	"keys_none":      all("No usable keys of {name} are known here."),
	"id_unknown":     all("Nobody with the identifier {id} is known here."),
	"keys_known":     {"Keys of {name} are known for 1 device.", "Keys of {name} are known for {n} devices."},
	"contact_none":   all("No other node is in contact."),
	"contact":        {"1 node is in contact.", "{n} nodes are in contact."},
	"contact_core":   {"1 node is in contact, and the core is reachable.", "{n} nodes are in contact, and the core is reachable."},
	"taken_by":       all("Copies were taken by {nodes}."),
	"acknowledged":   all("It was acknowledged, and carriers are told to forget it."),
	"not_held":       all("This node holds no copy for the mesh any more."),
	"file_untaken":   all("No other node has begun to take the file."),
	"file_taken":     {"1 node has the file's announcement and takes its parts.", "{n} nodes have the file's announcement and take its parts."},
	"devices_have":   {"{have} of 1 device of {name} has it.", "{have} of {n} devices of {name} have it."},
	"tallied":        all("Receipts in a large room are batched, so each can come up to {left_s} late."),
	"writing":        all("The store is writing it."),
	"sending":        all("It is being sent to {node}: {sent_bytes} of {size_bytes} bytes."),
	"on_its_way":     all("It is on its way to {node}."),
	"neighbours_had": all("Every neighbour in contact has it; it waits for its recipient's receipt."),
	"last_replica":   all("Its last replica waits for its recipient or for a path to it."),
	"its_turn":       all("It waits for its turn on a link."),
	"no_space_at":    all("The node {node} has refused it for lack of space."),
	"not_stored_at":  all("The node {node} could not store it; its disk may be failing. It will be sent again."),
	"at_readers":     all("It is at the nodes of its recipients and waits to be opened."),
	"straight":       all("It goes straight to its recipients; nobody else carries it."),
	"spread":         all("Others carry it too: a recipient is unreachable, or did not open it at once."),
	"came_straight":  all("It came straight from its sender's node."),
	"compact":        all("It has the compact form for packet radios: encrypted end to end, but its length is less hidden."),
	"unsigned":       all("It is not signed. Only the two devices of this conversation could have written it; nobody else can check which."),
	"radio_receipts": all("Receipts are batched for packet radios, so each can come {left_s} late."),

	"catching_up":      all("This node was restored from a backup, and asks the members whether anybody has been removed since."),
	"catching_up_next": all("It is sent when they answer, or after a day (FLASH: two minutes). Retry sends it now, to the members known here."),
	"move_closer":      all("Move closer to another node, or check the links."),

	"gateway_up":      all("The gateway {node} connects this node to the core."),
	"gateway_down":    all("The gateway {node} cannot reach the core."),
	"gateway_limited": all("The gateway {node} reaches the core, but some messages wait: the core is full, or the link has a data limit."),
	"gateway_service": all("The gateway {node} reaches the core, but the service there is failing. Messages wait until it is repaired."),
	"gateway_silent":  all("The gateway {node} has not been heard for {age_s}."),
	"gateway_synced":  all("Its last known sync was {age_s} ago. Items waiting there: {n}."),
	"gateway_never":   all("It has never synced. Items waiting there: {n}."),

	"channel":          all("Radio channel: {kbps} kb/s, load {load} %, frame loss {loss} %."),
	"channel_airtime":  all("Airtime: messages {messages} %, files {files} %, positions {positions} %, keys, receipts and overhead {rest} %."),
	"channel_backlog":  all("Items in the backlog: {n}. The oldest has waited {age_s}."),
	"channel_wait":     all("The radios are near their airtime limit, so ordinary messages take about {left_s}. FLASH and IMMEDIATE go first."),
	"channel_turn":     all("It waits for airtime, and is repeated until a neighbour has it."),
	"channel_sent":     all("Nodes on the channel that missed it ask for it again. It waits for a receipt."),
	"channel_full":     all("The channel is overloaded. Do not send it again. Use a higher precedence only for what is urgent."),
	"dials_fail":       all("Other nodes are heard, but no link comes up. Have the operator check this node’s firewall and radio."),
	"slowest_hop":      all("The slowest hop on its way is the radio of {node}, with {kbps} kb/s."),
	"slowest_hop_file": all("The file needs at least {left_s} of airtime there."),
	"file_relayed":     all("The arrival time is unknown: a node at the other end is not in direct range. Nodes in between relay the file."),

	"file_due":          all("The file should be there in {left_s}, if the link stays as it is."),
	"file_unconfirmed":  all("The file waits for a faster link. If you confirm it, it goes by radio in about {left_s}."),
	"file_by_core":      all("The file goes through the core. If a recipient cannot reach the core, confirm it, and it goes by radio in about {left_s}."),
	"radio_silence":     all("This node keeps radio silence for another {left_s}. Nothing goes out on its silent links."),
	"file_due_contacts": {"The file should be there in {left_s}, with 1 more contact, if contacts come as in the last day.", "The file should be there in {left_s}, with {n} more contacts, if contacts come as in the last day."},
	"file_too_late":     all("The file would be there in {left_s}, but expires before then. Carry it by USB drive."),
	"file_due_unknown":  all("The arrival time is unknown: in the last day there was no usable contact with the other end."),
	"file_paused":       all("The file is paused on this node until it is resumed."),
	"file_cancelled":    all("The file was cancelled on this node. If it is resumed, it starts over."),
	"file_not_radio":    all("The file does not go over radio."),
	"file_stick":        all("The file goes only by USB drive."),
	"file_hours":        all("It goes only in the hours {hours}."),
	"file_held":         all("The file is held back at {nodes}: paused, cancelled, or limited to other links or hours."),
	"file_liars":        all("A corrupt chunk of the file came from {nodes}. It was discarded."),

	"file_no_space":         all("The file waits for {need_mb} MB of disk space on the node of {name}."),
	"file_over_limit":       all("The file waits for {need_mb} MB of space on the node of {name}, whose limit for files is reached."),
	"file_stopped":          all("The file is paused or cancelled on the node of {name}."),
	"file_not_fetched":      all("The file is on the node of {name}, but their TAK device has not downloaded it."),
	"file_on_request":       all("The full picture follows on request, or once there is a fast path."),
	"file_requested":        all("The full picture has been requested from {name}."),
	"file_damaged":          all("Part of the file is damaged on the node of {name}."),
	"file_lost":             all("The file has failed: part of it is damaged on the node of {name}, which found no other copy."),
	"hint_file_no_space":    all("Have space freed on that node; the transfer then resumes automatically."),
	"hint_file_over_limit":  all("Have the operator of that node raise store.files_limit_mb."),
	"hint_file_stopped":     all("It goes on when it is resumed there."),
	"hint_file_not_fetched": all("They can open it in the web app."),
	"hint_file_on_request":  all("A recipient can request it."),
	"hint_file_requested":   all("It is sent when the request arrives and its sender is logged in."),
	"hint_file_damaged":     all("That part is fetched again if another node has it; otherwise the file has to be sent again."),
	"hint_file_lost":        all("The file has to be sent again."),
	"file_stalled":          all("The arrival time is unknown: no part of the file has passed between the two ends for {age_s}."),
	"file_relay_full":       all("The node {node} lacks {need_mb} MB of space to carry the file."),
	"file_announced":        all("The file is announced at the recipient, but not all of its parts are confirmed."),

	"state_waiting_for_keys": all("The message is on this node and cannot be encrypted yet: the recipient's keys are not here."),
	"state_queued":           all("The message is encrypted on this node and waits for a neighbour to take it."),
	"state_carried":          all("Another node has taken a copy and carries it on."),
	"state_at_core":          all("The core has a copy."),
	"state_at_node":          all("A node that serves the recipient has it; the recipient has not opened it yet."),
	"state_at_gateway":       all("The gateway has it; its recipient at the TAK server has not confirmed it."),
	"state_unfetched":        all("The node of the recipient has it; their phone has not confirmed it."),
	"state_delivered":        all("The recipient has it."),
	"state_read":             all("The recipient has read it."),
	"state_expired":          all("The message expired before it was delivered; its content was erased."),
	"state_recalled":         all("You recalled the message."),
	"state_failed":           all("The message could not be sent."),

	"next_waiting_for_keys": all("It is encrypted and goes as soon as the recipient's keys arrive, also after a restart."),
	"next_queued":           all("It goes to the next node that comes into contact."),
	"next_carried":          all("Every node that has a copy offers it to those it meets, until the recipient acknowledges it or it expires."),
	"next_at_core":          all("The core hands it to a node that serves the recipient."),
	"next_at_node":          all("It opens when the recipient logs in."),

	"encrypted_again":        all("Times that it was encrypted again, for readers who lacked it: {n}."),
	"readers_asked":          all("Devices that were asked whether they can open it, and have not answered: {n}."),
	"reason_sent_to_new_key": all("A recipient got a new key before it reached them, so it was sent again to that key."),

	"reason_revoked":         all("The certificates of {name} were revoked."),
	"reason_store_full":      all("This node has no space for it."),
	"reason_not_in_room":     all("Before it could be sent, you or all its recipients left the group or room."),
	"hint_not_in_room":       all("Recall it."),
	"reason_removed":         all("You had lost the right to write here. It is shown only if a member got it before learning that."),
	"hint_removed":           all("Send it to the people directly if it still matters."),
	"reason_no_room":         all("Too many conversations are open at once."),
	"reason_weak_keys":       all("It was encrypted with a long-lived key, because no newer one of {name} was known."),
	"reason_self_revoked":    all("Your own certificates were revoked: nobody accepts it any more."),
	"reason_expired_unread":  all("It expired with no read receipt from {name}."),
	"reason_expired":         all("It expired before it reached {name}."),
	"reason_archive_started": all("It was encrypted before this node knew that the network is archived."),
	"reason_key_changed":     all("A recipient has a new key or device, and may never have had this message."),
	"hint_revoked":           all("Recall the message; ask an admin."),
	"hint_store_full":        all("Free space or raise the limit, then retry."),
	"hint_no_room":           all("Retry tomorrow, or recall what is no longer needed."),
	"hint_self_revoked":      all("Ask an admin."),
	"hint_expired_unread":    all("Send it again if it still matters."),
	"hint_expired":           all("Send it again if it still matters."),
	"hint_archive_started":   all("Retry it, then it is archived too; or recall it."),
	"hint_key_changed":       all("Verify the new key, then retry: it is encrypted for that one; or recall it."),
	"hint_unknown_id":        all("Compare the identifier with theirs. If it is wrong, recall the message."),

	"archive_absent":            all("This node has no current keys of the archive, so the policy allows only emergencies."),
	"archive_absent_next":       all("Bring this node into contact with the archive, if only by USB drive, or ask an admin."),
	"reader_needs_archive":      all("A recipient runs an earlier release, which shows nothing while the archive is absent."),
	"reader_needs_archive_next": all("Update that node, or bring both nodes into contact with the archive."),
	"no_archive_keys":           all("This network is archived, and the keys of its archive have not arrived at this node."),
	"no_archive_keys_next":      all("The message is sent automatically when a contact brings them."),
	"archive_revoked":           all("The archive user of this network is revoked."),
	"archive_revoked_next":      all("Reach an admin by other means. The message is sent once they name another, or none."),

	"archive_key_changed":         all("The archive user has a key that no policy at this node approves."),
	"archive_key_changed_next":    all("Reach an admin by other means. The message is sent once they name the archive user again."),
	"partner_archive_absent":      all("The other network is archived, and this node has no current keys of its archive."),
	"partner_archive_absent_next": all("The message is sent automatically when a contact with that network brings them."),
}
