package doctor

import (
	"fmt"
	"strings"
)

// A Severity says how bad a finding is.
type Severity string

// The severities of problems; see also [Advice]. Either makes `outrider doctor` exit with a non-zero code.
const (
	Fault   Severity = "fault"   // something does not work, or messages are at risk
	Warning Severity = "warning" // works for now, or works badly
)

// A Kind is the template for one type of finding. Sentence describes the problem and Cure the
// fix. Words in braces are placeholders.
type Kind struct {
	ID       string
	Severity Severity
	Sentence string
	Cure     string
}

// Kinds lists all types of finding, and FINDINGS.md is generated from it. A released ID never
// changes.
var Kinds = []Kind{
	{"not-initialised", Fault, "There is no node in {dir}.", "Run `outrider init`, or name the data directory with --dir."},
	{"no-network", Warning, "This node belongs to no network.", "Run `outrider network create NAME` for a new one, or `outrider join LINK`."},
	{"state-damaged", Fault, "The state file of {dir} cannot be used: {why}.", "Stop the node and run `outrider doctor --repair`: it repairs the file if the copy beside it is intact. If not, restore {dir}/state from a backup. Without one, move the data directory away, run `outrider init`, and join with a new link; other nodes still have what they carry."},
	{"state-later", Fault, "The state file of {dir} was written by a later version of outrider.", "Install that version again; this one would lose what it does not know."},
	{"storage-lock-missing", Fault, "A policy requires a storage lock, and this node has none.", "Stop the node and run `outrider storage lock`. See `outrider help capture`."},
	{"files-damaged", Fault, "Files of the node in {dir} are damaged: {files}.", "Stop the node and run `outrider doctor --repair`: it keeps a copy of each and saves what can be saved. A node that starts does the same. Then check the disk: {disk}."},
	{"restore-incomplete", Warning, "This node was restored from a damaged backup, and lacks all or part of: {files}.", "If there is a better copy or another backup, stop the node and restore that with --replace. Otherwise make a new backup on another drive. `outrider doctor --repair` lists the losses, and with --forget removes the list."},
	{"files-repaired", Warning, "Damaged files of this node were repaired, the last on {when}: {files}; {lost}.", "Check the disk, which is corrupting data: {disk}. `outrider doctor --repair` lists what was done, and with --forget removes the list and the {copies} kept in {dir}/damaged."},
	{"disk-failing", Fault, "The node cannot write to its disk: {why}.", "Nothing that was acknowledged is lost if the disk can still be read. Once it accepts writes, the node restarts by itself, up to five times a day. If the fault stays, stop the node, check the disk (`dmesg`, `df`, `mount`), mount it again or put in another one, and start the node."},
	{"folder-not-writable", Fault, "{path} cannot be written: {why}.", "Run the node as the account that owns the data directory, or change its owner: `chown -R outrider: {dir}`; a disk that became read-only needs `fsck` and a new mount."},
	{"folder-owner", Fault, "{path} belongs to {owner}, but the data directory belongs to {folder}: the node was once run as somebody else.", "Stop the node and run `chown -R {folder}: {dir}`."},
	{"folder-open", Fault, "{path} has mode {mode}: other users of this machine can reach the node's keys.", "Run `chmod {want} {path}`."},
	{"config-error", Fault, "The settings have a mistake: {mistake}.", "Correct {file}; `outrider config check` validates it, `outrider config show --defaults` lists all settings."},
	{"clock-unset", Fault, "The clock says {now}: it was never set since the machine was switched on.", "Set it (`date -s '2026-11-22 12:00'`), run an NTP or GPS daemon, or fit a clock battery. Messages are carried meanwhile; joining and certificates wait."},
	{"clock-below-floor", Fault, "The clock says {now}, but the node has seen the date {floor}.",
		"If the clock is wrong, set it (`date -s '2026-11-22 12:00'`), or run an NTP or GPS daemon. If it is right, run `outrider clock confirm` with today's date while the node is up."},
	{"clock-disputed", Warning, "The clock says {now}, but the admin {admin} has signed the date {date}. The node keeps to its own clock.",
		"If this clock is wrong, set it. If it is right, run `outrider clock confirm` with today's date, and have that admin's clock checked (`outrider admin list`)."},
	{"clock-disagrees", Warning, "Sources of time disagree: {dissent}.",
		"Compare both with a watch, and correct the wrong one. To overrule all sources on this node, run `outrider clock confirm` with today's date."},
	{"clock-provisional", Advice, "The node takes its time from {source}, for display only. Old messages and certificates may expire late.",
		"Set or confirm the clock on an admin's node, and open the web app on a phone here. Or run `outrider clock confirm` with today's date."},
	{"clock-hidden", Warning, "The running node is not permitted to read the kernel's clock status: NTP and GPS are ignored.",
		"Allow it in the unit, behind all other lines of that name: `SystemCallFilter=adjtimex clock_adjtime clock_adjtime64`. The package's unit does. A container needs a seccomp profile that allows `adjtimex`."},
	{"clock-unsynchronised", Advice, "The clock is not synchronised and will drift.", "Run chrony, systemd-timesyncd or gpsd. Without any of them, check the clock and run `outrider clock confirm` with today's date while the node is up."},
	{"disk-full", Fault, "The disk of {dir} is full: {free} free. Users can read, but new messages are refused.", "Free {missing} on it (`du -xsh /*`), or move the data directory to a larger disk."},
	{"disk-inodes", Fault, "The disk of {dir} is out of inodes, though it has {free} free.", "Delete small files on it, or recreate the file system with more inodes (`mkfs.ext4 -N`)."},
	{"disk-below-floor", Fault, "The disk of {dir} has {free} free, less than the reserve of {floor}: new messages are refused.", "Free {missing} on it, or lower store.free_floor_mb."},
	{"store-full", Warning, "{what} take {used} of the {limit} allowed: what does not fit is refused.", "Raise {key}, or bring the node in range of its messages' recipients."},
	{"files-wait-disk", Warning, "Files wait for {missing} of space on the disk of {dir}.", "Free {missing} on it, or lower store.free_floor_mb. The transfers resume automatically."},
	{"files-wait-limit", Warning, "Files wait for {missing} of space on this node, whose limit for files is reached.", "Raise store.files_limit_mb by twice as much, and restart the node."},
	{"files-wait-elsewhere", Warning, "A file from this node waits for {missing} of space on its recipient's node.", "`outrider status` says whose node that is. Have space freed there; the transfer resumes automatically."},
	{"file-failed", Warning, "A file for a user of this node has failed: it is damaged on its sender's node.", "`outrider file list` shows which. Ask its sender to send it again, and delete the failed message."},
	{"disk-volatile", Fault, "{dir} is in memory ({kind}): everything is lost on power-off.", "Move the data directory to persistent storage and name it with --dir."},
	{"disk-slow", Warning, "The disk of {dir} takes {time} to make {bytes} durable.", "Each message waits that long. Use a better card or a disk; see whether another program writes much (`iotop`)."},
	{"port-busy", Fault, "{port} ({use}) is taken by {owner}.", "Stop that program, or change {key}."},
	{"port-refused", Fault, "{port} ({use}) cannot be listened on: {why}.", "Change {key}."},
	{"address-missing", Fault, "No interface has the address {address}, on which {use} should listen.", "Bring the interface up (`ip address`), or change {key}."},
	{"firewall-drops", Fault, "The firewall drops what comes to {port} ({use}): {rule}.", "{cure}"},
	{"firewall-loop", Fault, "A connection from this machine to its own {port} ({use}) does not arrive, and its firewall rules cannot be read.", "Run `outrider doctor` as root to see the rule; `outrider config ports` prints the lines that let other nodes in."},
	{"page-certificate-expired", Fault, "The certificate of the web app on {address} expired on {end}.", "Check the clock, then restart the node: it issues a new certificate."},
	{"page-certificate-address", Fault, "The certificate of the web app on {address} does not name {missing}, by which others reach it.", "Restart the node to issue a certificate for its current addresses."},
	{"page-silent", Fault, "The web app on {address} does not answer: {why}.", "See the node's log, and restart it."},
	{"node-cloned", Fault, "Another machine runs with this node's identity: its card or data directory was copied. The two displace each other's links.", "Stop one of them once its messages are delivered, and set it up in an empty data directory with a new join link. Then restart the other. If you do not know the copy, revoke this node."},
	{"wrong-network", Warning, "Nodes of another network are in range: {count} packets could not be decrypted with this network's keys, most recently {last}.", "If they should be yours, one side has joined the wrong network or has an old key: compare `outrider status` on both. Else give one network other ports."},
	{"no-peer-ever", Fault, "This node never heard another one: it has never met its network.", "Check cable, antenna and radio, that the other side is up (`outrider status` there), and that one of these can be reached: {seeds}. " +
		"If their addresses have changed, add a current one to gossip.seeds; on one LAN nodes find each other automatically if 7410/udp is allowed. You can also sync by USB drive: `outrider carry`."},
	{"no-peer-yet", Advice, "This node has had no link to another node yet.", "That is normal for a network's first node, and for one that only USB drives reach. If another should be in range, run `outrider doctor` there."},
	{"peers-silent", Warning, "None of the {count} known nodes answers at its last address. Last heard: {heard}.", "If they should be near, see that they are up and that no firewall drops 7410/udp on either side " +
		"(`outrider config ports`): on one LAN nodes find each other automatically. Behind a router name a new address of one of them in gossip.seeds. Nothing is lost meanwhile."},
	{"channel-full", Warning, "The channel on {interface} ({rate}) is overloaded, and its backlog is {age} old. Airtime: {airtime}.", "{relief} If it lasts, use a faster radio mode or fewer nodes per channel. Urgent messages still go first."},
	{"channel-jammed", Warning, "The channel on {interface} is jammed: the radios' queues are full, and even urgent messages wait.", "If its rate has just fallen, the nodes hold back and recover within minutes. Otherwise stop other programs' traffic on it, and update nodes of earlier releases."},
	{"channel-unmeasured", Warning, "Nodes are heard on {interface}, but its rate cannot be measured. It is used as a slow radio.", "Let radios and firewalls pass unicast on port 7414/udp between the nodes. The node keeps trying."},
	{"path-saturated", Warning, "The path through {interface} is saturated: the routers' queues stay full on the way to {addresses}, and even urgent messages wait.", "Stop other programs' traffic on that path, and pause large files. Run `outrider config set profile radio` on nodes of earlier releases there. If it lasts, use a faster radio mode or fewer nodes on it."},
	{"channel-unfit-for-speech", Warning, "The channel on {interface} ({rate}) is unfit for speech: push-to-talk crosses it only as voice notes.", "Live speech needs about 16 kb/s between two nodes and 32 kb/s for a squad, and more with heavy loss or slow keying. Use a faster radio mode. Nothing is lost meanwhile."},
	{"channel-loss", Warning, "The channel on {interface} loses {loss} % of its frames; repeating them costs airtime.", "Check antennas and interference, place a node between distant ones as a relay, or use a slower, more robust radio mode."},
	{"broadcast-blocked", Warning, "Broadcast on {interface} ({rate}) reaches nobody, though other nodes are heard: each message is sent once per link.", "Let the radios pass multicast to 224.0.0.214 or subnet broadcast, allow 7414/udp on all nodes, and update nodes of earlier releases."},
	{"routed-frames-lost", Warning, "Nodes answer probes on {interface}, but no contact with them comes up on that channel. Links are used instead, which cost more airtime.", "Let radios and firewalls pass 7414/udp in both directions, in packets of up to 1,280 bytes. Run `outrider doctor` on those nodes: they may be blocked or revoked."},
	{"multicast-lost", Warning, "On {interface}, multicast does not pass {paths}. Subnet broadcast is used instead.", "Let radios and firewalls pass multicast to 224.0.0.214, port 7414/udp, and check their IGMP settings. The node returns to multicast by itself."},
	{"subnet-broadcast-lost", Warning, "On {interface}, subnet broadcast does not pass {paths}. Other nodes need it, so each frame is sent twice.", "Let radios and firewalls pass either multicast to 224.0.0.214 or subnet broadcast between all nodes, on port 7414/udp."},
	{"broadcast-lost", Warning, "On {interface}, neither multicast nor subnet broadcast passes {paths}. Unicast is used instead, which costs more airtime.", "Let radios and firewalls pass multicast to 224.0.0.214 or subnet broadcast, on port 7414/udp, and check that mesh.broadcast is not \"off\" there. The node returns to broadcast by itself."},
	{"channel-unicast-nodes", Warning, "Nodes on {interface} do not use broadcast, and share a quarter of the channel: {addresses}.", "At the edge of radio range only this node measures the channel as slow: move closer. If they run an earlier release, update them, and until then run `outrider config set profile radio` there. Otherwise allow 7414/udp there, and check that mesh.broadcast is not \"off\"."},
	{"dials-failing", Warning, "These nodes are heard, but no link to them comes up: {nodes}.", "If they are at the edge of radio range, move closer. Otherwise run `outrider doctor` there: a firewall may drop the mesh port (`outrider config ports`), or this node may be blocked. If a slow radio lies behind NAT, run `outrider config set profile radio` on both."},
	{"mtu-black-hole", Warning, "Large packets may be getting dropped silently: {symptom}.", "Compare `ping ADDRESS` with `ping -M do -s 1252 ADDRESS` and with -s 1472. If only small packets pass, set the largest MTU that does on all nodes (`ip link set DEVICE mtu BYTES`) and restart them. If all pass, look for a fading link."},
	{"radio-down", Fault, "Radio {radio} cannot be used: {problem}.", "{fix}. The node keeps trying."},
	{"radio-discloses", Warning, "Radio {radio} discloses information: {problem}.", "{fix}. This does not stop messages."},
	{"radio-setup", Warning, "Radio {radio} needs attention: {problem}.", "{fix}. Then check `outrider radio list`."},
	{"radio-budget", Warning, "Radio {radio} has used its airtime for this hour ({airtime}). Waiting: {waiting}.", "The queue moves again within the hour. Send less, choose a faster preset, or restrict the radio with `outrider radio set {radio} --classes messages`."},
	{"radio-garbled", Warning, "Radio {radio} has delivered {n} damaged frames.", "Check the baud rate, the cable and the signal, and stop other programs that use the port, such as ModemManager."},
	{"radio-alone", Warning, "Radio {radio} transmits, but no node of this network answers.", "If others are in range and not silent, compare the frequency and preset in `outrider radio list` with theirs. Then check the channel key and the antenna."},
	{"radio-silence", Warning, "The node keeps radio silence on {links} for another {left}. Even alerts wait.", "To end it early, run `outrider silent --end`."},
	{"radio-silence-unsure", Warning, "Radio silence is not assured. {problem}.", "Check again with `outrider silent`."},
	{"memory-low", Fault, "Only {free} of memory are free; a login needs {need}.", "Stop other programs, add zram, or use a machine with more memory."},
	{"swap-open", Warning, "Keys of users who are logged in can reach a disk: {swap} is swap that is neither zram nor encrypted.", "Turn it off (`swapoff -a`, and its line in /etc/fstab; on Raspberry Pi OS, dphys-swapfile or rpi-swap) and use zram without a writeback file instead (`apt install zram-tools`), or encrypt it. The packaged service keeps out of swap automatically (MemorySwapMax=0, or else LimitMEMLOCK=infinity)."},
	{"memory-cgroup", Fault, "The control group {group} leaves {free} of memory; a login needs {need}.", "Raise MemoryMax of the unit, or the container's limit."},
	{"memory-setting", Warning, "memory_limit_mb allows {setting}, more than the {limit} that the control group {group} gives.", "Lower memory_limit_mb to three quarters of that, so that memory is given back before the kernel kills the node."},
	{"cpu-no-aes", Warning, "This processor has no AES instructions that Go can use: encryption takes ten times as long.", "Nothing needs to be done; files of many megabytes will be slow."},
	{"ffmpeg-unconfined", Warning, "ffmpeg decodes users' videos, and on this machine it {gaps}.", "Use a kernel with seccomp and Landlock (5.13 or later, with landlock in /sys/kernel/security/lsm), or uninstall ffmpeg. Videos are then sent in full and without a preview."},
	{"flash-unencrypted", Warning, "{dir} is on an unencrypted card, SSD or USB disk. Flash chips can retain keys after burning, a password change or `outrider destroy`.", "Run `outrider storage lock`, put the data directory on a LUKS volume whose key is not on that disk, or plan to destroy the disk physically."},
	{"files-limit", Warning, "A process may open {limit} files only; the node can need {need}.", "Raise LimitNOFILE of the unit, or `ulimit -n`."},
	{"calls-unheard", Warning, "Calls from other machines cannot work: the web app is served at {page}, but the media of calls is taken at {calls}.", "Remove calls.listen from {file}: calls then use the web app's address."},
	{"calls-page-unprotected", Warning, "Other machines reach the web app by a proxy or a name ({names}) without TLS of this node: browsers then give it no microphone, and no call can be made.", "Add the address that others reach to page.listen, for example \"0.0.0.0\", and let them install the web app's CA: `outrider web --ca-for 15m`."},
	{"socket-refused", Fault, "The socket in {dir} may not be used by this account.", "Use the account that runs the node, or become a member of the group outrider: `usermod -aG outrider NAME`, then log in again."},
	{"node-silent", Fault, "A node has locked the data directory {dir} but does not answer.", "Wait a minute if it has just been started. Else look at its log, and restart it: `systemctl restart outrider`."},
	{"version-mismatch", Warning, "The running node has version {node}, this command {command}.", "Restart the node: `systemctl restart outrider`."},
	{"node-crashed", Warning, "The node crashed on {when}.", "Run `outrider report` and hand the file to a developer."},
	{"core-credentials", Fault, "The credentials for the core cannot be used: {why}.", "Get the files again from the core's operator, install them with `outrider core use`, and restart the node. The seed file needs `chmod 600`."},
	{"core-pin", Fault, "A server at the core's address shows a key that is not pinned: {why}.", "Ask the core's operator over another channel whether its key has changed. If it has, put the new pin into core.pins; if not, the connection is being intercepted. Nothing was sent over it."},
	{"core-refused", Fault, "The core does not let this node in: {why}.", "Ask whoever runs the core to add this node's key (`outrider core status` shows it)."},
	{"core-service", Fault, "The core cannot be used: {why}.", "The backhaul works. Ask whoever runs the core to check its mailbox service (`systemctl status outrider-core-desk`). Nothing is lost: messages are kept, and use the mesh meanwhile."},
	{"core-unreachable", Warning, "The core cannot be reached since {since}: {why}.", "Messages use the mesh meanwhile, and are uploaded when the backhaul returns. If it should be up, check it, and whether one of {servers} can be reached."},
	{"core-gateway", Warning, "The gateway {node} {why} (last sync: {synced}; waiting there: {waiting}).", "Messages for other units wait, and none is lost. Check the contact with the gateway, and run `outrider doctor` on it. `outrider core status` shows its name."},
	{"core-full", Fault, "The core has no space left for this unit.", "Whoever runs the core must raise its limits. Nothing is lost: it is kept here."},
	{"core-clock", Warning, "The clock of this node and that of the core are {skew} apart.", "See which of the two is wrong (`date`), and set it."},
	{"core-opsec", Warning, "A core is configured, but this network's preset is opsec: it is not used.", "Run `outrider config unset core`."},
	{"policy-past-date", Warning, "The policy of group {group} in force here (version {version}) is {days} past its date.", "It stays in force until a newer one comes. Ask the admin for one: `outrider policy set {group}` there reaches every node."},
	{"policy-conflict", Fault, "Two versions of the policy of group {group} carry the number {version} and differ: the stricter value of each field is in force.", "One admin key signed both. If that was meant, an admin issues the next version (`outrider policy set {group}`); if not, the key is in wrong hands: `outrider admin remove`."},
	{"policy-merged", Warning, "Admins changed the policy of group {group} concurrently. The changes were merged; removals and stricter values won.", "An admin checks the result with `outrider policy list` and confirms it with `outrider policy set {group}`."},
	{"policy-behind", Warning, "Version {seen} of the policy of group {group} was seen here, but version {version}, which came by {source}, outranks it.", "A policy from the mesh overrides a file, and a file overrides a link. To apply the newer one, an admin sends it over the mesh: `outrider policy set {group}`."},
	{"policy-damaged", Fault, "The policies kept in {dir}/policy cannot be read: {why}.", "A node that starts with it refuses files and positions until each group has a policy again. Those sent over the mesh return from a neighbour; apply the others with `outrider policy apply LINK`, or have an admin run `outrider policy set`."},
	{"certificates-end", Warning, "The certificate of {who} expires on {end} and does not renew itself.", "{cure}"},
	{"certificates-ended", Fault, "The certificate of {who} expired on {end}: the network rejects them.", "{cure}"},
	{"archive-unpinned", Warning, "The policy of group {group} does not pin the archive user's key: an admin who may invite could replace that key and read all messages.", "An admin with all roles names the user again: `outrider policy set {group} --compliance NAME`."},
	{"archive-ignored", Warning, "An admin without all roles named an archive user for group {group}. This node ignores that.", "An admin with all roles decides: `outrider policy set {group} --compliance NAME`, or `--compliance none`."},
	{"tak-emergencies-undecided", Advice, "Group {group} is connected to a TAK server, but its members' SOS and MEDEVAC do not go there.", "An admin with all roles decides with `outrider policy set {group} --tak-emergencies on`, or `off`. They then leave end-to-end encryption at the gateway, also those that are active already."},
	{"audience-ignored", Warning, "An admin without all roles let more people read the default rooms of group {group}. This node ignores that.", "An admin with all roles adds them with `outrider policy set {group} --add NAME`. Any other new version leaves them out of the group."},
	{"archive-keys", Fault, "This network is archived by {reader}, and the archive's keys have not arrived at this node: nothing is sent until they have.", "If {reader} has new keys, an admin with all roles names that user again. Otherwise bring this node into contact with one that has met {reader}'s node, or turn archiving off: outrider policy set GROUP --compliance \"\"."},
	{"archive-absent", Warning, "This node has no current keys of the archive user {reader}. Messages are sent, and their copies wait for the network's maximum lifetime.", "Bring this node into contact with {reader}'s node, if only by USB drive, while {reader} is logged in."},
	{"archive-stops", Warning, "This node's keys of the archive user {reader} expire at {when}. The policy then allows only emergencies.", "Bring this node into contact with {reader}'s node, if only by USB drive, while {reader} is logged in. Or an admin with all roles runs `outrider policy set default --archive-absent send`."},
	{"archive-stops-elsewhere", Warning, "No new keys have come from {users}. If their nodes are cut off from the archive too, the policy allows them only emergencies, now or within days.", "Bring their nodes into contact with the archive, if only by USB drive. A user who was only logged out needs to log in. Revoke lost devices and users who have left."},
	{"archive-refuses", Fault, "This node has no current keys of the archive user {reader}, so the policy allows only emergencies.", "Bring this node into contact with {reader}'s node, if only by USB drive, while {reader} is logged in. Or an admin with all roles runs `outrider policy set default --archive-absent send`."},
	{"archive-behind", Warning, "{count} copies for the archive user {reader} wait at this node, and nobody has archived any for an hour.", "Run: outrider archive run {reader} --out DIR. Nothing is lost meanwhile."},
	{"archive-folder", Fault, "The archive directory {folder} cannot be written: {why}.", "Mount its disk, or make it writable; the archiver resumes automatically."},
	{"archive-full", Fault, "The disk of the archive directory {folder} has {free} free.", "Free space there, or move the archive to a larger disk. Nothing is lost: what does not fit waits at the node."},
	{"archive-broken", Fault, "The archive in {folder} has been altered ({where}): {what}.", "Keep it as it is, find out who changed it (outrider archive verify {folder}), and continue in a new directory with --fresh."},
	{"carry-full", Warning, "The last USB drive used here ({when}) is full: not everything fitted on it.", "Free space on it, or use another one, and repeat `outrider carry`. Nothing is lost: what did not fit is still here."},
	{"carry-damaged", Warning, "The last USB drive used here ({when}) has lost part of its data.", "Check it (`fsck`), or take another one, and repeat `outrider carry` here and at the nodes it comes from: they still have what they gave until it has arrived."},
	{"position-unreachable", Fault, "The position receiver {source} cannot be reached.", "See that it is plugged in, and that gpsd runs if it is named (`systemctl status gpsd`). For the serial ports that the packaged service may open, see `outrider help lora`."},
	{"position-silent", Warning, "The position receiver {source} is connected but has reported no position for {time}.", "Give its antenna open sky; a cold start takes up to 15 minutes. If it stays silent look at what it says (`gpsmon`, or `cat` on the device). Serial speeds of 4800, 9600, 38400 and 115200 are found automatically; set another with `stty`."},
	{"atak-refused", Warning, "{count} connections to the TAK bridge were rejected: no valid client certificate.", "A client whose certificate was withdrawn or is of another node must be enrolled again: `outrider atak enroll NAME`, and import the new zip."},
	{"atak-client-old-tls", Warning, "{count} connections of TAK clients were rejected: they do not support TLS 1.3.",
		"Update the client. If there is no newer one, run `outrider config set atak.tls12 true`: whoever listens then sees the client's certificate."},
	{"atak-feed", Warning, "The feed {name} is not working fully: {why}.", "See `outrider config get atak.feeds` or `outrider atak server`, and `outrider help feeds`."},
	{"atak-losses", Warning, "The TAK bridge has refused or dropped since the start: {what}.", "The handbook's page on feeds says what each reason means (`outrider help feeds`)."},
	{"atak-ca-damaged", Fault, "The TAK bridge's CA in {dir} cannot be used.", "Put back a copy of {dir}. Without one, remove that directory, restart the node, and enrol every TAK client again (`outrider atak enroll`)."},
	{"atak-silent", Fault, "The TAK bridge on {address} does not answer: {why}.", "See the node's log; another program may have the port (`outrider config check`)."},
	{"atak-no-client", Advice, "The TAK bridge is on, but nobody can connect: no client was enrolled.", "Run `outrider atak enroll NAME`, or `outrider config set atak.enabled false`."},
	{"atak-shares-nothing", Warning, "The TAK bridge is on, but positions go to nobody.", "Name people, or \"*\" for everybody, in atak.share_with."},
	{"atak-old-tls", Warning, "The TAK bridge takes TLS 1.2, which shows client certificates to whoever listens.", "Run `outrider config set atak.tls12 false`, unless a client does not support TLS 1.3."},
}

// A Finding is a problem found on this machine: a Kind with its placeholders filled in.
type Finding struct {
	ID       string   `json:"id"`
	Severity Severity `json:"severity"`
	Sentence string   `json:"sentence"`
	Cure     string   `json:"cure"`
}

// found returns the finding with the given ID. pairs alternates placeholder names and their
// values. It panics if Kinds lacks the ID.
func found(id string, pairs ...string) Finding {
	for _, k := range Kinds {
		if k.ID != id {
			continue
		}
		for i := range len(pairs) / 2 {
			pairs[2*i] = "{" + pairs[2*i] + "}"
		}
		r := strings.NewReplacer(pairs...)
		return Finding{ID: k.ID, Severity: k.Severity, Sentence: r.Replace(k.Sentence), Cure: r.Replace(k.Cure)}
	}
	panic("doctor: no finding is called " + id)
}

// Markdown renders Kinds for FINDINGS.md.
func Markdown() string {
	var b strings.Builder
	for _, k := range Kinds {
		fmt.Fprintf(&b, "## %s (%s)\n\n%s\n\nFix: %s\n\n", k.ID, k.Severity, k.Sentence, k.Cure)
	}
	return b.String()
}
