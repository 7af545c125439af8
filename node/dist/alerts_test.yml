# promtool test rules alerts_test.yml: each alert fires on its fault, and none
# on a node that is well.
rule_files: [alerts.yml]
evaluation_interval: 10m # each test covers up to 13 hours, and evaluates all rules at each step
tests:
  - name: a node that is well
    interval: 1m
    input_series:
      - {series: 'up{job="outrider",instance="a"}', values: '1x800'}
      - {series: 'outrider_start_time_seconds{job="outrider",instance="a"}', values: '1000x800'}
      - {series: 'outrider_enrolled{job="outrider",instance="a"}', values: '1x800'}
      - {series: 'outrider_ending_certificates{job="outrider",instance="a",kind="user"}', values: '0x800'}
      - {series: 'outrider_mesh_contacts{job="outrider",instance="a",class="lan"}', values: '2x800'}
      - {series: 'outrider_mesh_last_heard_seconds{job="outrider",instance="a"}', values: '1x800'}
      - {series: 'outrider_mesh_queue_oldest_seconds{job="outrider",instance="a",precedence="flash"}', values: '5x800'}
      - {series: 'outrider_mesh_waiting_bundles{job="outrider",instance="a",class="lan"}', values: '3x800'}
      - {series: 'outrider_store_bytes{job="outrider",instance="a",kind="bundles"}', values: '100x800'}
      - {series: 'outrider_store_limit_bytes{job="outrider",instance="a",kind="bundles"}', values: '1000x800'}
      - {series: 'outrider_store_free_bytes{job="outrider",instance="a"}', values: '5000x800'}
      - {series: 'outrider_store_free_floor_bytes{job="outrider",instance="a"}', values: '1000x800'}
      - {series: 'outrider_clock_below_floor{job="outrider",instance="a"}', values: '0x800'}
      - {series: 'outrider_clock_source{job="outrider",instance="a",source="none"}', values: '0x800'}
      - {series: 'outrider_mesh_strangers_refused_total{job="outrider",instance="a",reason="refused"}', values: '0+1x800'}
      - {series: 'outrider_gossip_foreign_total{job="outrider",instance="a"}', values: '0x800'}
      - {series: 'outrider_mesh_stalls_total{job="outrider",instance="a"}', values: '0x800'}
      - {series: 'outrider_mesh_dropped_total{job="outrider",instance="a",reason="store_error"}', values: '0x800'}
      - {series: 'outrider_memory_resident_bytes{job="outrider",instance="a"}', values: '100x800'}
      - {series: 'outrider_memory_limit_bytes{job="outrider",instance="a"}', values: '128x800'}
      - {series: 'outrider_archive_users{job="outrider",instance="a",state="no_keys"}', values: '0x800'}
      - {series: 'outrider_archive_oldest_seconds{job="outrider",instance="a"}', values: '0x800'}
      - {series: 'outrider_archive_users{job="outrider",instance="a",state="stopped"}', values: '0x800'}
      - {series: 'outrider_mesh_delivery_delay_seconds_bucket{job="outrider",instance="a",le="60"}', values: '0+10x800'}
      - {series: 'outrider_mesh_delivery_delay_seconds_bucket{job="outrider",instance="a",le="+Inf"}', values: '0+10x800'}
    alert_rule_test:
      - {eval_time: 13h, alertname: OutriderDown}
      - {eval_time: 13h, alertname: OutriderRestarts}
      - {eval_time: 13h, alertname: OutriderAlone}
      - {eval_time: 13h, alertname: OutriderNeverEnrolled}
      - {eval_time: 13h, alertname: OutriderCertificatesEnd}
      - {eval_time: 13h, alertname: OutriderFlashWaits}
      - {eval_time: 13h, alertname: OutriderStoreNearlyFull}
      - {eval_time: 13h, alertname: OutriderDiskBelowFloor}
      - {eval_time: 13h, alertname: OutriderClockWrong}
      - {eval_time: 13h, alertname: OutriderClockUnconfirmed}
      - {eval_time: 13h, alertname: OutriderStrangersKnock}
      - {eval_time: 13h, alertname: OutriderForeignNetwork}
      - {eval_time: 13h, alertname: OutriderStalls}
      - {eval_time: 13h, alertname: OutriderStoreErrors}
      - {eval_time: 13h, alertname: OutriderMemoryHigh}
      - {eval_time: 13h, alertname: OutriderSlowDelivery}
      - {eval_time: 13h, alertname: OutriderArchiveKeysMissing}
      - {eval_time: 13h, alertname: OutriderArchiveBehind}
      - {eval_time: 13h, alertname: OutriderArchiverStopped}
  - name: OutriderCertificatesEnd
    interval: 1m
    input_series:
      - {series: 'outrider_ending_certificates{job="outrider",instance="a",kind="user"}', values: '2x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderCertificatesEnd
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: outrider}
            exp_annotations:
              summary: 'Certificates that the node on a knows expire within 30 days and were not renewed.'
              cure: '`outrider admit list` shows whose they are and why automatic renewal failed.'
  - name: OutriderDown
    interval: 1m
    input_series:
      - {series: 'up{job="outrider",instance="a"}', values: '0x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderDown
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, job: outrider}
            exp_annotations:
              summary: 'The node on a is not serving metrics.'
              cure: 'Check that the machine has power, then run `systemctl status outrider` and `outrider doctor`.'
  - name: OutriderRestarts
    interval: 1m
    input_series:
      - {series: 'outrider_start_time_seconds{job="outrider",instance="a"}', values: '0+10x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderRestarts
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: outrider}
            exp_annotations:
              summary: 'The node on a was started more than three times in an hour.'
              cure: "`outrider report` puts the reason of the last crash into one file."
  - name: OutriderAlone
    interval: 1m
    input_series:
      - {series: 'outrider_mesh_contacts{job="outrider",instance="a",class="lan"}', values: '0x800'}
      - {series: 'outrider_mesh_last_heard_seconds{job="outrider",instance="a"}', values: '1e9x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderAlone
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: outrider}
            exp_annotations:
              summary: 'The node on a has had no contact with a neighbour for an hour.'
              cure: 'Check antenna, cable and firewall; `outrider doctor` checks the firewall.'
  - name: OutriderNeverEnrolled
    interval: 1m
    input_series:
      - {series: 'outrider_enrolled{job="outrider",instance="a"}', values: '0x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderNeverEnrolled
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: outrider}
            exp_annotations:
              summary: 'The node on a has joined but not met its network yet.'
              cure: 'Bring it near a node of the network, or ask for a join link with a reachable address.'
  - name: OutriderFlashWaits
    interval: 1m
    input_series:
      - {series: 'outrider_mesh_queue_oldest_seconds{job="outrider",instance="a",precedence="flash"}', values: '700x800'}
      - {series: 'outrider_mesh_waiting_bundles{job="outrider",instance="a",class="radio"}', values: '4x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderFlashWaits
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, job: outrider, precedence: flash}
            exp_annotations:
              summary: 'A FLASH message has been queued for ten minutes on a and bundles wait on its links.'
              cure: "`outrider top` shows which links are full or stalled."
  - name: OutriderStoreNearlyFull
    interval: 1m
    input_series:
      - {series: 'outrider_store_bytes{job="outrider",instance="a",kind="bundles"}', values: '950x800'}
      - {series: 'outrider_store_limit_bytes{job="outrider",instance="a",kind="bundles"}', values: '1000x800'}
      - {series: 'outrider_store_bytes{job="outrider",instance="a",kind="relayed"}', values: '100x800'}
      - {series: 'outrider_store_limit_bytes{job="outrider",instance="a",kind="relayed"}', values: '700x800'}
      - {series: 'outrider_store_bytes{job="outrider",instance="a",kind="index"}', values: '5000x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderStoreNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: outrider, kind: bundles}
            exp_annotations:
              summary: 'The store on a is more than 90 % full of bundles; data that does not fit is rejected.'
              cure: 'Raise store.limit_mb, for files store.files_limit_mb, or bring the node near the recipients of its messages.'
  - name: OutriderDiskBelowFloor
    interval: 1m
    input_series:
      - {series: 'outrider_store_free_bytes{job="outrider",instance="a"}', values: '10x800'}
      - {series: 'outrider_store_free_floor_bytes{job="outrider",instance="a"}', values: '1000x800'}
      - {series: 'outrider_enrolled{job="outrider",instance="a"}', values: '1x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderDiskBelowFloor
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, job: outrider}
            exp_annotations:
              summary: 'The disk of a has less free space than store.free_floor_mb; new messages are rejected.'
              cure: 'Free space on that disk, or move the data directory to a larger one.'
  - name: OutriderClockWrong
    interval: 1m
    input_series:
      - {series: 'outrider_clock_below_floor{job="outrider",instance="a"}', values: '1x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderClockWrong
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, job: outrider}
            exp_annotations:
              summary: 'The clock of a is behind a time that is known to have passed.'
              cure: 'Set it, for example `date -s ''2026-11-22 12:00''`, or connect GPS.'
  - name: OutriderClockUnconfirmed
    interval: 1m
    input_series:
      - {series: 'outrider_clock_source{job="outrider",instance="a",source="none"}', values: '1x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderClockUnconfirmed
        exp_alerts:
          - exp_labels: {severity: info, instance: a, job: outrider, source: none}
            exp_annotations:
              summary: 'No trusted time source confirms the clock of a.'
              cure: 'Run an NTP or GPS daemon, or let the node meet one that carries an admin''s signed time.'
  - name: OutriderStrangersKnock
    interval: 1m
    input_series:
      - {series: 'outrider_mesh_strangers_refused_total{job="outrider",instance="a",reason="crowded"}', values: '0+120x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderStrangersKnock
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: outrider}
            exp_annotations:
              summary: 'More than one unauthenticated peer per second is rejected by a.'
              cure: 'Another network or an attacker can reach this node; the node''s log says who was refused and why.'
  - name: OutriderForeignNetwork
    interval: 1m
    input_series:
      - {series: 'outrider_gossip_foreign_total{job="outrider",instance="a"}', values: '0+2x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderForeignNetwork
        exp_alerts:
          - exp_labels: {severity: info, instance: a, job: outrider}
            exp_annotations:
              summary: 'The node on a receives gossip from another network.'
              cure: 'Use other ports, or see whether somebody joined the wrong network.'
  - name: OutriderStalls
    interval: 1m
    input_series:
      - {series: 'outrider_mesh_stalls_total{job="outrider",instance="a"}', values: '0+1x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderStalls
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: outrider}
            exp_annotations:
              summary: 'Links of a come up and then carry nothing.'
              cure: 'Look at the radio''s quality; large packets may be lost where small ones pass (MTU).'
  - name: OutriderStoreErrors
    interval: 1m
    input_series:
      - {series: 'outrider_mesh_dropped_total{job="outrider",instance="a",reason="store_error"}', values: '0+1x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderStoreErrors
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, job: outrider, reason: store_error}
            exp_annotations:
              summary: 'The store of a failed to write.'
              cure: "`outrider doctor` tells whether the disk is full, read-only or slow."
  - name: OutriderMemoryHigh
    interval: 1m
    input_series:
      - {series: 'outrider_memory_resident_bytes{job="outrider",instance="a"}', values: '400x800'}
      - {series: 'outrider_memory_limit_bytes{job="outrider",instance="a"}', values: '128x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderMemoryHigh
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: outrider}
            exp_annotations:
              summary: 'The node on a uses more than 150 % of memory_limit_mb.'
              cure: "`outrider report` collects what a developer needs."
  - name: OutriderSlowDelivery
    interval: 1m
    input_series:
      - {series: 'outrider_mesh_delivery_delay_seconds_bucket{job="outrider",instance="a",le="43200"}', values: '0x800'}
      - {series: 'outrider_mesh_delivery_delay_seconds_bucket{job="outrider",instance="a",le="86400"}', values: '0+5x800'}
      - {series: 'outrider_mesh_delivery_delay_seconds_bucket{job="outrider",instance="a",le="+Inf"}', values: '0+5x800'}
    alert_rule_test:
      - eval_time: 13h
        alertname: OutriderSlowDelivery
        exp_alerts:
          - exp_labels: {severity: info, instance: a, job: outrider}
            exp_annotations:
              summary: 'One in ten bundles reaches a after more than twelve hours.'
              cure: 'Connect the nodes more often, or carry a node or USB drive between the partitions.'
  - name: OutriderArchiverStopped
    interval: 1m
    input_series:
      - {series: 'outrider_archive_users{job="outrider",instance="a",state="stopped"}', values: '1x800'}
    alert_rule_test:
      - eval_time: 1h
        alertname: OutriderArchiverStopped
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: outrider, state: stopped}
            exp_annotations:
              summary: 'No archiver runs for an archive user of a.'
              cure: "`outrider archive list` shows the archivers; copies wait meanwhile."
  - name: OutriderArchiveBehind
    interval: 1m
    input_series:
      - {series: 'outrider_archive_oldest_seconds{job="outrider",instance="a"}', values: '7200x800'}
    alert_rule_test:
      - eval_time: 1h
        alertname: OutriderArchiveBehind
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: outrider}
            exp_annotations:
              summary: 'A copy has waited over an hour to be archived on a.'
              cure: "`outrider doctor` checks the disk; `outrider archive status` shows files that are awaited."
  - name: OutriderArchiveKeysMissing
    interval: 1m
    input_series:
      - {series: 'outrider_archive_users{job="outrider",instance="a",state="no_keys"}', values: '1x800'}
    alert_rule_test:
      - eval_time: 1h
        alertname: OutriderArchiveKeysMissing
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, job: outrider, state: no_keys}
            exp_annotations:
              summary: 'The users of a cannot send without the keys of the archive user.'
              cure: "Log the archive user in, and connect the two nodes."
