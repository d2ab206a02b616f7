# Each alert is inactive, then fires, then resolves. Series have one sample per minute.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - series: 'raft_running{server_id="a",instance="a:9464"}'
        values: 1x5 0x5 1x5
    alert_rule_test:
      - { alertname: QuorateNotRunning, eval_time: 5m }
      - alertname: QuorateNotRunning
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: 'warning', server_id: 'a', instance: 'a:9464' }
            exp_annotations:
              summary: 'The server at a:9464 is not running.'
              do: 'Run "npx --no-install quorate status ADDRESS" against any member to see the cause and the fix.'
              runbook: 'docs/operations/troubleshooting.md#one-server-is-unreachable'
      - { alertname: QuorateNotRunning, eval_time: 13m }
  - interval: 1m
    input_series:
      - series: 'up{job="quorate",instance="a:9464"}'
        values: 1x5 0x5 1x5
    alert_rule_test:
      - { alertname: QuorateNotRunning, eval_time: 5m }
      - alertname: QuorateNotRunning
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: 'warning', job: 'quorate', instance: 'a:9464' }
            exp_annotations:
              summary: 'The server at a:9464 is not running.'
              do: 'Run "npx --no-install quorate status ADDRESS" against any member to see the cause and the fix.'
              runbook: 'docs/operations/troubleshooting.md#one-server-is-unreachable'
      - { alertname: QuorateNotRunning, eval_time: 13m }
  - interval: 1m
    input_series:
      - series: 'raft_has_leader{server_id="a"}'
        values: 1x5 0x5 1x5
      - series: 'raft_running{server_id="a"}'
        values: 1x20
      - series: 'raft_has_leader{server_id="stopped"}'
        values: 0x20
      - series: 'raft_running{server_id="stopped"}'
        values: 0x20
    alert_rule_test:
      - { alertname: QuorateNoLeader, eval_time: 6m }
      - alertname: QuorateNoLeader
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: 'critical', server_id: 'a' }
            exp_annotations:
              summary: 'a has no leader and is rejecting writes.'
              do: 'Run "npx --no-install quorate status ADDRESS". Start the servers that are down, or fix the network.'
              runbook: 'docs/operations/troubleshooting.md#writes-fail-or-hang'
      - { alertname: QuorateNoLeader, eval_time: 13m }
  - interval: 1m
    input_series:
      - series: 'raft_failure_tolerance{server_id="a"}'
        values: 1x5 0x7 NaN NaN NaN
      - series: 'raft_voters{server_id="a"}'
        values: 3x20
    alert_rule_test:
      - { alertname: QuorateNoFailureTolerance, eval_time: 10m }
      - alertname: QuorateNoFailureTolerance
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: 'warning', server_id: 'a' }
            exp_annotations:
              summary: 'One more server failure will cause quorum loss.'
              do: 'Run "npx --no-install quorate status ADDRESS", and start the server that is down. Do not restart any other server.'
              runbook: 'docs/operations/troubleshooting.md#one-server-is-unreachable'
      - { alertname: QuorateNoFailureTolerance, eval_time: 15m }
  - interval: 1m
    input_series:
      - series: 'raft_follower_lag_entries{server_id="a",peer_id="c"}'
        values: 1000x5 2000x7 0x5
    alert_rule_test:
      - { alertname: QuorateLag, eval_time: 10m }
      - alertname: QuorateLag
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: 'warning', server_id: 'a', peer_id: 'c' }
            exp_annotations:
              summary: 'c is 2000 entries behind.'
              do: 'Run "npx --no-install quorate status ADDRESS". Check disk, network and apply() latency.'
              runbook: 'docs/operations/troubleshooting.md#writes-are-slow'
      - { alertname: QuorateLag, eval_time: 15m }
  - interval: 1m
    input_series:
      - series: 'raft_commit_index{server_id="a"}'
        values: 3000x20
      - series: 'raft_fsm_index{server_id="a"}'
        values: 2000x5 1000x7 3000x5
    alert_rule_test:
      - { alertname: QuorateLag, eval_time: 10m }
      - alertname: QuorateLag
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: 'warning', server_id: 'a' }
            exp_annotations:
              summary: 'a is 2000 entries behind.'
              do: 'Run "npx --no-install quorate status ADDRESS". Check disk, network and apply() latency.'
              runbook: 'docs/operations/troubleshooting.md#writes-are-slow'
      - { alertname: QuorateLag, eval_time: 15m }
  - interval: 1m
    input_series:
      - series: 'raft_leader_changes{server_id="a"}'
        values: 1x20 2 3 4 5x30
    alert_rule_test:
      - { alertname: QuorateLeaderChanges, eval_time: 23m }
      - alertname: QuorateLeaderChanges
        eval_time: 24m
        exp_alerts:
          - exp_labels: { severity: 'warning', server_id: 'a' }
            exp_annotations:
              summary: 'a has seen 4 or more leader changes in 15 minutes.'
              do: 'Search the logs for "the event loop was blocked". Then check disk and network latency.'
              runbook: 'docs/operations/troubleshooting.md#the-leader-keeps-changing'
      - { alertname: QuorateLeaderChanges, eval_time: 45m }
  - interval: 1m
    input_series:
      - { series: 'raft_refuses_commands{server_id="a"}', values: 0x5 1x3 0x5 }
    alert_rule_test:
      - { alertname: QuorateWritesRefused, eval_time: 6m }
      - alertname: QuorateWritesRefused
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: 'critical', server_id: 'a' }
            exp_annotations:
              summary: 'a is the leader, and refuses writes for lack of disk space.'
              do: 'Run "npx --no-install quorate status ADDRESS" to see which servers need how much. Enlarge their disks, or delete data through the service. No restart is needed.'
              runbook: 'docs/operations/troubleshooting.md#the-disk-is-full'
      - { alertname: QuorateWritesRefused, eval_time: 11m }
  # Server a reports no spare space, b needs its free space for snapshots, and c can shrink its log.
  - interval: 1m
    input_series:
      - series: 'raft_disk_free_bytes{server_id="a"}'
        values: 2000000000x5 900000000x7 2000000000x5
      - { series: 'raft_disk_free_bytes{server_id="b"}', values: 9000000000x20 }
      - series: 'raft_disk_spare_bytes{server_id="b"}'
        values: 2000000000x5 0x7 2000000000x5
      - { series: 'raft_disk_free_bytes{server_id="c"}', values: 900000000x20 }
      - { series: 'raft_disk_spare_bytes{server_id="c"}', values: 1200000000x20 }
    alert_rule_test:
      - { alertname: QuorateDiskAlmostFull, eval_time: 10m }
      - alertname: QuorateDiskAlmostFull
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: 'warning', server_id: 'a' }
            exp_annotations:
              summary: 'a has less than 1 GB of disk space to spare, and takes no writes once that is used.'
              do: 'Free space or enlarge the disk. Delete nothing in the data directory, but you can move aside/ (left by a reset) to another disk.'
              runbook: 'docs/operations/troubleshooting.md#the-disk-is-full'
          - exp_labels: { severity: 'warning', server_id: 'b' }
            exp_annotations:
              summary: 'b has less than 1 GB of disk space to spare, and takes no writes once that is used.'
              do: 'Free space or enlarge the disk. Delete nothing in the data directory, but you can move aside/ (left by a reset) to another disk.'
              runbook: 'docs/operations/troubleshooting.md#the-disk-is-full'
      - { alertname: QuorateDiskAlmostFull, eval_time: 15m }
  # Server c has one failed snapshot, and one failed build that the next build clears.
  - interval: 1m
    input_series:
      - { series: 'raft_snapshot_failures{server_id="a"}', values: 0x5 2x7 0x5 }
      - { series: 'raft_snapshot_worker_failed{server_id="b"}', values: 0x5 1x7 0x5 }
      - { series: 'raft_snapshot_failures{server_id="c"}', values: 1x20 }
      - { series: 'raft_snapshot_worker_failed{server_id="c"}', values: 0x8 1x3 0x7 }
    alert_rule_test:
      - { alertname: QuorateSnapshotsFailing, eval_time: 10m }
      - alertname: QuorateSnapshotsFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: 'warning', server_id: 'a' }
            exp_annotations:
              summary: 'The snapshots or the snapshot worker of a are failing.'
              do: 'Do not restart the server, because it may be unable to start again. Run "npx --no-install quorate status ADDRESS" to see the cause and the fix.'
              runbook: 'docs/operations/troubleshooting.md#snapshots-fail'
          - exp_labels: { severity: 'warning', server_id: 'b' }
            exp_annotations:
              summary: 'The snapshots or the snapshot worker of b are failing.'
              do: 'Do not restart the server, because it may be unable to start again. Run "npx --no-install quorate status ADDRESS" to see the cause and the fix.'
              runbook: 'docs/operations/troubleshooting.md#snapshots-fail'
      - { alertname: QuorateSnapshotsFailing, eval_time: 15m }
  # A server that reports no warning time gets 14 days' notice.
  - interval: 1m
    input_series:
      - series: 'raft_certificate_expiry_seconds{server_id="a"}'
        values: 1210000x10 9000000x5
    alert_rule_test:
      - { alertname: QuorateCertificateExpiring, eval_time: 6m }
      - alertname: QuorateCertificateExpiring
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: 'warning', server_id: 'a' }
            exp_annotations:
              summary: 'The certificate, CA or CRL of a is about to expire, or has expired.'
              do: 'Renew it now; the log of the server says which one. Once it expires, new connections to the server will fail.'
              runbook: 'docs/operations/tls.md'
      - { alertname: QuorateCertificateExpiring, eval_time: 12m }
  # A one-hour certificate reaches its warning time after 54 minutes, and is renewed after 57.
  - interval: 1m
    input_series:
      - series: 'raft_certificate_expiry_seconds{server_id="a"}'
        values: 3600x56 7020x5
      - series: 'raft_certificate_warning_seconds{server_id="a"}'
        values: 3240x56 6660x5
    alert_rule_test:
      - { alertname: QuorateCertificateExpiring, eval_time: 53m }
      - alertname: QuorateCertificateExpiring
        eval_time: 55m
        exp_alerts:
          - exp_labels: { severity: 'warning', server_id: 'a' }
            exp_annotations:
              summary: 'The certificate, CA or CRL of a is about to expire, or has expired.'
              do: 'Renew it now; the log of the server says which one. Once it expires, new connections to the server will fail.'
              runbook: 'docs/operations/tls.md'
      - { alertname: QuorateCertificateExpiring, eval_time: 58m }
  # All processes die; later their nodes have stopped, and then Prometheus has no targets.
  - interval: 1m
    input_series:
      - series: 'raft_running{server_id="a"}'
        values: 1x5 stale _x4 0x4 1x4
      - series: 'raft_running{server_id="b"}'
        values: 1x2 stale
    alert_rule_test:
      - { alertname: QuorateAllDown, eval_time: 6m }
      - alertname: QuorateAllDown
        eval_time: 8m
        exp_alerts: &allDown
          - exp_labels: { severity: 'critical' }
            exp_annotations:
              summary: 'No server reports that it is running. The cluster is down or cannot be scraped.'
              do: 'Run "npx --no-install quorate status DIR" on each machine to see the cause and the fix.'
              runbook: 'docs/operations/troubleshooting.md#start-with-the-cluster-status'
      - { alertname: QuorateAllDown, eval_time: 14m, exp_alerts: *allDown }
      - { alertname: QuorateAllDown, eval_time: 18m }
      - { alertname: QuorateAllDown, eval_time: 40m, exp_alerts: *allDown }
  - interval: 1m
    input_series:
      - series: 'raft_commit_wait_seconds{server_id="a"}'
        values: 0x5 30+60x4 NaN NaN
    alert_rule_test:
      - { alertname: QuorateWritesStalled, eval_time: 6m }
      - alertname: QuorateWritesStalled
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: 'critical', server_id: 'a' }
            exp_annotations:
              summary: 'a is the leader but cannot commit writes.'
              do: 'Run "npx --no-install quorate status ADDRESS" to find the failing server or link.'
              runbook: 'docs/operations/troubleshooting.md#writes-fail-or-hang'
      - { alertname: QuorateWritesStalled, eval_time: 12m }
  # A single-node cluster that pauses once for 30 s: no alert fires.
  - interval: 15s
    input_series:
      - { series: 'up{job="quorate",instance="a:9464"}', values: 1x39 0 0 1x80 }
      - { series: 'raft_running{server_id="a"}', values: 1x39 stale _ 1x80 }
      - { series: 'raft_has_leader{server_id="a"}', values: 1x39 stale _ 0 1x80 }
      - { series: 'raft_commit_wait_seconds{server_id="a"}', values: 0x39 stale _ 30 0x80 }
      - { series: 'raft_leader_changes{server_id="a"}', values: 1x42 2x80 }
      - { series: 'raft_failure_tolerance{server_id="a"}', values: 0x120 }
      - { series: 'raft_voters{server_id="a"}', values: 1x120 }
    promql_expr_test:
      - expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])'
        eval_time: 30m
