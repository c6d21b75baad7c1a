# SPDX-License-Identifier: Apache-2.0
# Input for "promtool test rules": each alert fires for the series "bad", and none for "good".
rule_files:
  - ../../../../../varve-dist/src/main/prometheus/varve.rules.yml
evaluation_interval: 4m
tests:
  - interval: 4m
    input_series:
      - {series: 'varve_pool_up{name="bad"}', values: 0x40}
      - {series: 'varve_pool_up{name="good"}', values: 1x40}
      - {series: 'varve_disk_damaged{name="bad"}', values: 1x40}
      - {series: 'varve_disk_damaged{name="good"}', values: 0x40}
      - {series: 'varve_scrub_damaged_files{name="bad"}', values: 1x40}
      - {series: 'varve_scrub_damaged_files{name="good"}', values: 0x40}
      - {series: 'varve_pool_free_bytes{name="bad"}', values: 4x40}
      - {series: 'varve_pool_free_bytes{name="good"}', values: 16x40}
      - {series: 'varve_pool_capacity_bytes{name="bad"}', values: 100x40}
      - {series: 'varve_pool_capacity_bytes{name="good"}', values: 100x40}
      - {series: 'varve_disk_newest_snapshot_timestamp_seconds{name="bad"}', values: -700000x40}
      - {series: 'varve_disk_newest_snapshot_timestamp_seconds{name="good"}', values: 0x40}
      - {series: 'varve_finding{name="bad",severity="urgent",kind="schedule-failed"}', values: 1x40}
      - {series: 'varve_finding{name="bad",severity="urgent",kind="replica-stale"}', values: 1x40}
      - {series: 'varve_finding{name="bad",severity="urgent",kind="vm-problem",code="boot-test-failed"}', values: 1x40}
      - {series: 'varve_finding{name="bad",severity="urgent",kind="vm-problem",code="server-down"}', values: 1x40}
      - {series: 'varve_finding{name="bad",severity="urgent",kind="any-later-kind"}', values: 1x40}
      - {series: 'varve_finding{name="good",severity="advice",kind="replica-stale"}', values: 1x40}
      - {series: 'varve_finding{name="good",severity="advice",kind="low-space"}', values: 1x40}
      - {series: 'up{name="bad",job="varve"}', values: 0x40}
      - {series: 'varve_metrics_timestamp_seconds{name="bad",instance="gone"}', values: 0+240x20}
      - {series: 'varve_metrics_timestamp_seconds{name="bad",instance="outdated"}', values: 0x40}
      - {series: 'varve_metrics_timestamp_seconds{name="good"}', values: 0+240x40}
      - {series: 'varve_jobs{name="bad",state="failed"}', values: 1x40}
      - {series: 'varve_jobs{name="good",state="queued"}', values: 1x40}
      - {series: 'varve_disk_layers{name="bad"}', values: 181x40}
      - {series: 'varve_disk_layers{name="good"}', values: 180x40}
      - {series: 'varve_collector_failed{name="bad"}', values: 1x40}
      - {series: 'varve_collector_failed{name="good"}', values: 0x40}
      - {series: 'varve_cluster_quorum{name="bad"}', values: 0x40}
      - {series: 'varve_cluster_quorum{name="good"}', values: 1x40}
      - {series: 'varve_cluster_member_up{name="bad"}', values: 0x40}
      - {series: 'varve_cluster_member_up{name="good"}', values: 0x40}
      - {series: 'varve_cluster_member_maintenance{name="bad"}', values: 0x40}
      - {series: 'varve_cluster_member_maintenance{name="good"}', values: 1x40}
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - {labels: '{name="bad"}', value: 19}
  - interval: 4m
    input_series: []
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="VarveMetricsMissing"}', value: 1}
