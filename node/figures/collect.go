package figures

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/node/api/wire"
	"outrider/node/metrics"
)

// collect converts the node's health data to the metrics of metrics.Table.
func (f *Figures) collect(ctx context.Context) *metrics.Set {
	h, s := f.Health(ctx), &metrics.Set{}
	s.Add("outrider_build_info", 1, h.Version)
	s.Add("outrider_start_time_seconds", float64(f.d.Started.Unix()))
	s.Add("outrider_enrolled", metrics.Bool(h.Enrolled))
	endings := map[string]int{}
	f.d.Ask(func(m Member) { endings = m.Endings() })
	for _, kind := range []string{"user", "node", "compliance"} {
		s.Add("outrider_ending_certificates", float64(endings[kind]), kind)
	}
	collectMesh(s, h)
	collectChannels(s, h.Channels)
	collectRadios(s, h.Radios, h.Silences)
	collectCounts(s, h.Counters)
	collectStore(s, h.Store)
	collectArchives(s, h.Archives, time.Now())
	for _, source := range clockSources {
		s.Add("outrider_clock_source", metrics.Bool(source == h.Clock.Source), source)
	}
	s.Add("outrider_clock_offset_seconds", h.Clock.OffsetS)
	s.Add("outrider_clock_below_floor", metrics.Bool(h.Clock.BelowFloor))
	s.Add("outrider_users", float64(h.UsersLocked), "locked")
	s.Add("outrider_users", float64(h.UsersUnlocked), "unlocked")
	s.Add("outrider_waiting_for_users_bundles", float64(h.UsersWaiting))
	s.Add("outrider_core_contacts", metrics.Bool(h.Core.Up))
	reached := 0.0
	if !h.Core.Reached.IsZero() {
		reached = float64(h.Core.Reached.Unix())
	}
	s.Add("outrider_core_last_reached_timestamp_seconds", reached)
	s.Add("outrider_core_messages_total", float64(h.Core.Stored), "stored")
	s.Add("outrider_core_messages_total", float64(h.Core.Present), "present")
	s.Add("outrider_core_messages_total", float64(h.Core.Resent), "resent")
	s.Add("outrider_core_messages_total", float64(h.Core.Pulled), "pulled")
	if len(h.TAKLosses) == 0 { // export the series even before the first loss
		s.Add("outrider_tak_lost_total", 0, "connection", "certificate")
	}
	for _, l := range h.TAKLosses {
		s.Add("outrider_tak_lost_total", float64(l.Count), l.Kind, l.Reason)
	}
	s.Add("outrider_calls_running", float64(h.Calls.Running))
	s.Add("outrider_calls_participants", float64(h.Calls.Participants))
	s.Add("outrider_calls_packets_forwarded_total", float64(h.Calls.Forwarded))
	s.Add("outrider_calls_packets_dropped_total", float64(h.Calls.Dropped))
	s.Add("outrider_memory_heap_bytes", float64(h.Memory.HeapBytes))
	s.Add("outrider_memory_resident_bytes", float64(h.Memory.ResidentBytes))
	limit := math.Inf(1)
	if h.Memory.LimitBytes > 0 {
		limit = float64(h.Memory.LimitBytes)
	}
	s.Add("outrider_memory_limit_bytes", limit)
	s.Add("outrider_goroutines", float64(h.Memory.Goroutines))
	return s
}

func collectMesh(s *metrics.Set, h wire.Health) {
	for _, l := range h.Links {
		s.Add("outrider_mesh_contacts", float64(l.Contacts), l.Class)
		s.Add("outrider_mesh_waiting_bundles", float64(l.Waiting), l.Class)
		s.Add("outrider_mesh_payload_sent_bytes_total", float64(l.PayloadSent), l.Class)
		s.Add("outrider_mesh_payload_received_bytes_total", float64(l.PayloadReceived), l.Class)
		s.Add("outrider_mesh_link_sent_bytes_total", float64(l.Sent), l.Class)
		s.Add("outrider_mesh_link_received_bytes_total", float64(l.Received), l.Class)
	}
	for _, q := range h.Queue {
		s.Add("outrider_mesh_queue_bytes", float64(q.Bytes), q.Precedence)
		s.Add("outrider_mesh_queue_bundles", float64(q.Bundles), q.Precedence)
		s.Add("outrider_mesh_queue_oldest_seconds", float64(q.OldestS), q.Precedence)
	}
	heard := math.Inf(1)
	if !h.LastHeard.IsZero() {
		heard = max(0, time.Since(h.LastHeard).Seconds())
	}
	s.Add("outrider_mesh_last_heard_seconds", heard)
	s.Add("outrider_mesh_neighbours_known", float64(h.PeersKnown))
	s.Add("outrider_mesh_strangers_refused_total", float64(h.Crowded), "crowded")
	s.Add("outrider_mesh_strangers_refused_total", float64(h.Refused), "refused")
	s.Add("outrider_gossip_foreign_total", float64(h.Foreign))
}

func collectChannels(s *metrics.Set, channels []wire.Channel) {
	if len(channels) == 0 { // export the series even on a node without a channel
		channels = []wire.Channel{{Interface: "none", AirtimeS: map[string]float64{"overhead": 0}}}
	}
	for _, c := range channels {
		s.Add("outrider_channel_rate_bytes_per_second", float64(c.RateBps)/8, c.Interface)
		s.Add("outrider_channel_contacts", float64(c.Neighbours), c.Interface)
		s.Add("outrider_channel_load_ratio", float64(c.LoadPercent)/100, c.Interface)
		s.Add("outrider_channel_loss_ratio", float64(c.LossPercent)/100, c.Interface)
		s.Add("outrider_channel_backlog_bundles", float64(c.Backlog), c.Interface)
		s.Add("outrider_channel_backlog_bytes", float64(c.BacklogBytes), c.Interface)
		s.Add("outrider_channel_backlog_oldest_seconds", float64(c.BacklogAgeS), c.Interface)
		s.Add("outrider_channel_message_oldest_seconds", float64(c.MessageAgeS), c.Interface)
		s.Add("outrider_channel_rejected_frames_total", float64(c.Rejected), c.Interface)
		for _, kind := range slices.Sorted(maps.Keys(c.AirtimeS)) {
			s.Add("outrider_channel_airtime_seconds_total", c.AirtimeS[kind], c.Interface, kind)
		}
	}
}

func collectRadios(s *metrics.Set, radios []wire.Radio, silences []wire.Silence) {
	if len(radios) == 0 {
		radios = []wire.Radio{{RadioSettings: wire.RadioSettings{Name: "none"}}}
	}
	for _, r := range radios {
		var up, waiting float64
		if r.Up {
			up = 1
		}
		for _, n := range r.Waiting {
			waiting += float64(n)
		}
		s.Add("outrider_radio_running", up, r.Name)
		s.Add("outrider_radio_contacts", float64(r.Neighbours), r.Name)
		s.Add("outrider_radio_airtime_seconds", r.UsedS, r.Name)
		s.Add("outrider_radio_budget_seconds", r.BudgetS, r.Name)
		s.Add("outrider_radio_waiting_bundles", waiting, r.Name)
		s.Add("outrider_radio_frames_total", float64(r.Sent), r.Name, "sent")
		s.Add("outrider_radio_frames_total", float64(r.Received), r.Name, "received")
		s.Add("outrider_radio_frames_total", float64(r.Damaged), r.Name, "damaged")
		s.Add("outrider_radio_frames_total", float64(r.Dropped), r.Name, "dropped")
	}
	var left int64
	for _, one := range silences {
		left = max(left, one.ForS)
	}
	s.Add("outrider_radio_silence_seconds", float64(left))
}

func collectCounts(s *metrics.Set, c wire.HealthCounts) {
	s.Add("outrider_mesh_submitted_total", float64(c.Submitted))
	s.Add("outrider_mesh_bundles_forwarded_total", float64(c.Sent))
	s.Add("outrider_mesh_bundles_received_total", float64(c.Received))
	s.Add("outrider_mesh_delivered_total", float64(c.Delivered))
	s.Add("outrider_mesh_duplicates_total", float64(c.Duplicates))
	s.Add("outrider_mesh_demoted_total", float64(c.Demoted))
	s.Add("outrider_mesh_stalls_total", float64(c.Stalls))
	for _, r := range mesh.Reasons {
		s.Add("outrider_mesh_dropped_total", float64(c.Dropped[string(r)]), string(r))
	}
	b := metrics.Buckets{Counts: slices.Clone(c.Delay), Sum: float64(c.DelaySum)}
	for _, v := range c.DelayBound {
		b.Bounds = append(b.Bounds, float64(v))
	}
	s.AddHistogram("outrider_mesh_delivery_delay_seconds", b)
}

func collectStore(s *metrics.Set, st wire.HealthStore) {
	for _, share := range st.Shares() {
		s.Add("outrider_store_bytes", float64(share.Bytes), share.Kind)
		s.Add("outrider_store_limit_bytes", float64(share.Limit), share.Kind)
	}
	s.Add("outrider_store_bytes", float64(st.IndexBytes), "index")
	s.Add("outrider_store_free_bytes", float64(st.FreeBytes))
	s.Add("outrider_store_free_floor_bytes", float64(st.FloorBytes))
	s.Add("outrider_store_fsyncs_total", float64(st.Syncs))
}

// archiverSilence is how long an archiver may go without polling before it counts as stopped.
// It is well above a running archiver's longest pause.
const archiverSilence = 5 * time.Minute

func collectArchives(s *metrics.Set, archives []wire.HealthArchive, now time.Time) {
	var running, stopped, noKeys, waiting, oldest float64
	for _, a := range archives {
		asked := now.Sub(a.Seen) < archiverSilence
		running += metrics.Bool(a.Here && asked)
		stopped += metrics.Bool(a.Here && !asked)
		noKeys += metrics.Bool(!a.Keys)
		waiting += float64(a.Waiting)
		if !a.Oldest.IsZero() {
			oldest = max(oldest, now.Sub(a.Oldest).Seconds())
		}
	}
	s.Add("outrider_archive_users", running, "running")
	s.Add("outrider_archive_users", stopped, "stopped")
	s.Add("outrider_archive_users", noKeys, "no_keys")
	s.Add("outrider_archive_waiting_bundles", waiting)
	s.Add("outrider_archive_oldest_seconds", oldest)
}
