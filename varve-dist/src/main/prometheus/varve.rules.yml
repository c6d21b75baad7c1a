# SPDX-License-Identifier: Apache-2.0
# Alert rules for the series of /metrics and of "varve metrics". Copy the file to change thresholds.
groups:
  - name: varve
    rules:
      - alert: VarvePoolDown
        expr: varve_pool_up == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Pool {{ $labels.pool }} cannot be used
          description: "Run: varve doctor {{ $labels.pool }}"

      - alert: VarveDiskDamaged
        expr: varve_disk_damaged == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Disk {{ $labels.name }} or one of its snapshots cannot be read
          description: "Run: varve doctor {{ $labels.pool }}"

      - alert: VarveChecksumMismatch
        expr: varve_scrub_damaged_files > 0
        labels:
          severity: critical
        annotations:
          summary: Pool {{ $labels.pool }} has {{ $value }} files that do not match their checksums
          description: "Run: varve scrub {{ $labels.pool }} --status"

      # By default, schedules take no more snapshots when 10% are left.
      - alert: VarvePoolSpaceLow
        expr: varve_pool_free_bytes / varve_pool_capacity_bytes < 0.15
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Pool {{ $labels.pool }} has {{ $value | humanizePercentage }} free space
          description: "Run: varve snapshot find --by space"

      - alert: VarvePoolAlmostFull
        expr: varve_pool_free_bytes / varve_pool_capacity_bytes < 0.05
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Pool {{ $labels.pool }} has {{ $value | humanizePercentage }} free space
          description: Guests pause when it is full. Delete snapshots or grow the file system.

      # Each problem of "varve status" fires one of these four.
      - alert: VarveScheduleFailed
        expr: varve_finding{severity="urgent",kind="schedule-failed"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Scheduled work for {{ $labels.name }} is not happening
          description: "Run: varve status"

      - alert: VarveReplicationFailed
        expr: varve_finding{severity="urgent",kind="replica-stale"} == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: Replication of {{ $labels.name }} needs attention ({{ $labels.code }})
          description: "Run: varve status"

      - alert: VarveBootTestFailed
        expr: varve_finding{code="boot-test-failed"} == 1
        labels:
          severity: warning
        annotations:
          summary: VM {{ $labels.name }} failed its boot test
          description: "Run: varve status"

      - alert: VarveProtectionFailed
        expr: varve_finding{severity="urgent",kind!~"schedule-failed|replica-stale",code!="boot-test-failed"} == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.name }} needs attention ({{ $labels.code }})"
          description: "Run: varve status"

      # A failed scrape, a target that has disappeared, an outdated text file, or no target at all.
      - alert: VarveMetricsMissing
        expr: >-
          up{job="varve"} == 0
          or (max_over_time(varve_metrics_timestamp_seconds[7d]) unless varve_metrics_timestamp_seconds)
          or time() - varve_metrics_timestamp_seconds > 3600
          or absent_over_time(varve_metrics_timestamp_seconds[7d])
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: No current metrics from Varve {{ $labels.instance }}
          description: Check its server, or the timer that runs "varve metrics".

      # A schedule skips a disk that has not changed, so this is for information.
      - alert: VarveSnapshotOld
        expr: time() - varve_disk_newest_snapshot_timestamp_seconds > 7 * 86400
        for: 1h
        labels:
          severity: info
        annotations:
          summary: The newest snapshot of {{ $labels.name }} is {{ $value | humanizeDuration }} old
          description: "Run: varve schedule list"

      - alert: VarveJobFailed
        expr: varve_jobs{state=~"failed|blocked"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Pool {{ $labels.pool }} has {{ $value }} {{ $labels.state }} jobs
          description: "Run: varve job list --all"

      # libvirt refuses to start a VM whose chain has more than 200 backing files.
      - alert: VarveChainDeep
        expr: varve_disk_layers > 180
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Disk {{ $labels.name }} has {{ $value }} layers
          description: Delete snapshots, or serve the disk with varve serve.

      - alert: VarveClusterNoQuorum
        expr: varve_cluster_quorum == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is not part of a live majority"
          description: "Run: varve cluster status"

      - alert: VarveClusterMemberDown
        expr: varve_cluster_member_up == 0 unless varve_cluster_member_maintenance == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Cluster member {{ $labels.host }} is down
          description: "Run: varve cluster status"

      - alert: VarveClusterVoterFailing
        expr: varve_cluster_voter_healthy == 0 and varve_cluster_member_up == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The etcd of {{ $labels.host }} is failing
          description: "Run: varve cluster status"

      - alert: VarveClusterHostWithoutStorage
        expr: varve_cluster_member_storage_up == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.host }} cannot use a shared pool"
          description: "Run: varve cluster status"

      - alert: VarveClusterVmDown
        expr: varve_cluster_vm_failed == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: VM {{ $labels.vm }} is not running as it should
          description: "Run: varve cluster status"

      - alert: VarveMetricsIncomplete
        expr: varve_collector_failed == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Some metrics of {{ $labels.collector }} are missing
          description: "Run: varve metrics, and read its warnings"
