# Alert rules for Outrider nodes, for Prometheus.
#   promtool check rules alerts.yml
#   promtool test rules alerts_test.yml
# The scrape job is expected to be called outrider. An alert names a machine by the
# instance label of your scrape configuration; the node's metrics contain no names.
groups:
  - name: outrider
    rules:
      - alert: OutriderDown
        expr: up{job="outrider"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The node on {{ $labels.instance }} is not serving metrics.
          cure: Check that the machine has power, then run `systemctl status outrider` and `outrider doctor`.
      - alert: OutriderRestarts
        expr: changes(outrider_start_time_seconds[1h]) > 3
        labels: {severity: warning}
        annotations:
          summary: The node on {{ $labels.instance }} was started more than three times in an hour.
          cure: "`outrider report` puts the reason of the last crash into one file."
      - alert: OutriderAlone
        expr: sum by (instance, job) (outrider_mesh_contacts) == 0 and on (instance, job) outrider_mesh_last_heard_seconds > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The node on {{ $labels.instance }} has had no contact with a neighbour for an hour.
          cure: Check antenna, cable and firewall; `outrider doctor` checks the firewall.
      - alert: OutriderNeverEnrolled
        expr: outrider_enrolled == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The node on {{ $labels.instance }} has joined but not met its network yet.
          cure: Bring it near a node of the network, or ask for a join link with a reachable address.
      - alert: OutriderCertificatesEnd
        expr: sum by (instance, job) (outrider_ending_certificates) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Certificates that the node on {{ $labels.instance }} knows expire within 30 days and were not renewed.
          cure: "`outrider admit list` shows whose they are and why automatic renewal failed."
      - alert: OutriderFlashWaits
        expr: outrider_mesh_queue_oldest_seconds{precedence="flash"} > 600 and on (instance, job) sum by (instance, job) (outrider_mesh_waiting_bundles) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A FLASH message has been queued for ten minutes on {{ $labels.instance }} and bundles wait on its links.
          cure: "`outrider top` shows which links are full or stalled."
      - alert: OutriderStoreNearlyFull
        expr: outrider_store_bytes / on (instance, job, kind) outrider_store_limit_bytes > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The store on {{ $labels.instance }} is more than 90 % full of {{ $labels.kind }}; data that does not fit is rejected.
          cure: Raise store.limit_mb, for files store.files_limit_mb, or bring the node near the recipients of its messages.
      - alert: OutriderDiskBelowFloor
        expr: outrider_store_free_bytes < outrider_store_free_floor_bytes and on (instance, job) outrider_enrolled == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} has less free space than store.free_floor_mb; new messages are rejected.
          cure: Free space on that disk, or move the data directory to a larger one.
      - alert: OutriderClockWrong
        expr: outrider_clock_below_floor == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The clock of {{ $labels.instance }} is behind a time that is known to have passed.
          cure: Set it, for example `date -s '2026-11-22 12:00'`, or connect GPS.
      - alert: OutriderClockUnconfirmed
        expr: outrider_clock_source{source="none"} == 1
        for: 6h
        labels: {severity: info}
        annotations:
          summary: No trusted time source confirms the clock of {{ $labels.instance }}.
          cure: Run an NTP or GPS daemon, or let the node meet one that carries an admin's signed time.
      - alert: OutriderStrangersKnock
        expr: sum by (instance, job) (rate(outrider_mesh_strangers_refused_total[10m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than one unauthenticated peer per second is rejected by {{ $labels.instance }}.
          cure: Another network or an attacker can reach this node; the node's log says who was refused and why.
      - alert: OutriderForeignNetwork
        expr: increase(outrider_gossip_foreign_total[30m]) > 10
        labels: {severity: info}
        annotations:
          summary: The node on {{ $labels.instance }} receives gossip from another network.
          cure: Use other ports, or see whether somebody joined the wrong network.
      - alert: OutriderStalls
        expr: increase(outrider_mesh_stalls_total[30m]) > 5
        labels: {severity: warning}
        annotations:
          summary: Links of {{ $labels.instance }} come up and then carry nothing.
          cure: Look at the radio's quality; large packets may be lost where small ones pass (MTU).
      - alert: OutriderStoreErrors
        expr: increase(outrider_mesh_dropped_total{reason="store_error"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: The store of {{ $labels.instance }} failed to write.
          cure: "`outrider doctor` tells whether the disk is full, read-only or slow."
      - alert: OutriderMemoryHigh
        expr: outrider_memory_resident_bytes > 1.5 * outrider_memory_limit_bytes
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The node on {{ $labels.instance }} uses more than 150 % of memory_limit_mb.
          cure: "`outrider report` collects what a developer needs."
      - alert: OutriderSlowDelivery
        expr: histogram_quantile(0.9, sum by (instance, job, le) (rate(outrider_mesh_delivery_delay_seconds_bucket[6h]))) > 43200
        for: 30m
        labels: {severity: info}
        annotations:
          summary: One in ten bundles reaches {{ $labels.instance }} after more than twelve hours.
          cure: Connect the nodes more often, or carry a node or USB drive between the partitions.
      - alert: OutriderArchiverStopped
        expr: outrider_archive_users{state="stopped"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: No archiver runs for an archive user of {{ $labels.instance }}.
          cure: "`outrider archive list` shows the archivers; copies wait meanwhile."
      - alert: OutriderArchiveBehind
        expr: outrider_archive_oldest_seconds > 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A copy has waited over an hour to be archived on {{ $labels.instance }}.
          cure: "`outrider doctor` checks the disk; `outrider archive status` shows files that are awaited."
      - alert: OutriderArchiveKeysMissing
        expr: outrider_archive_users{state="no_keys"} > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The users of {{ $labels.instance }} cannot send without the keys of the archive user.
          cure: "Log the archive user in, and connect the two nodes."
