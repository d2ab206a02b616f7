# Alerts for Prometheus. alerts.test.yml tests them: promtool test rules alerts.test.yml
groups:
  - name: quorate
    rules:
      - alert: QuorateNotRunning
        expr: raft_running == 0 or up{job="quorate"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The server at {{ $labels.instance }} is not running.'
          do: 'Run "npx --no-install quorate status ADDRESS" against any member to see the cause and the fix.'
          runbook: 'docs/operations/troubleshooting.md#one-server-is-unreachable'
      # If one Prometheus watches several clusters, repeat this rule with the label of each.
      - alert: QuorateAllDown
        expr: absent(raft_running == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'No server reports that it is running. The cluster is down or cannot be scraped.'
          do: 'Run "npx --no-install quorate status DIR" on each machine to see the cause and the fix.'
          runbook: 'docs/operations/troubleshooting.md#start-with-the-cluster-status'
      - alert: QuorateWritesStalled
        expr: raft_commit_wait_seconds > 5
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.server_id }} is the leader but cannot commit writes.'
          do: 'Run "npx --no-install quorate status ADDRESS" to find the failing server or link.'
          runbook: 'docs/operations/troubleshooting.md#writes-fail-or-hang'
      - alert: QuorateWritesRefused
        expr: raft_refuses_commands == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.server_id }} is the leader, and refuses writes for lack of disk space.'
          do: 'Run "npx --no-install quorate status ADDRESS" to see which servers need how much. Enlarge their disks, or delete data through the service. No restart is needed.'
          runbook: 'docs/operations/troubleshooting.md#the-disk-is-full'
      - alert: QuorateNoLeader
        expr: raft_has_leader == 0 and raft_running == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.server_id }} has no leader and is rejecting writes.'
          do: 'Run "npx --no-install quorate status ADDRESS". Start the servers that are down, or fix the network.'
          runbook: 'docs/operations/troubleshooting.md#writes-fail-or-hang'
      # Clusters of one or two voters never have any failure tolerance.
      - alert: QuorateNoFailureTolerance
        expr: raft_failure_tolerance == 0 and raft_voters > 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'One more server failure will cause quorum loss.'
          do: 'Run "npx --no-install quorate status ADDRESS", and start the server that is down. Do not restart any other server.'
          runbook: 'docs/operations/troubleshooting.md#one-server-is-unreachable'
      - alert: QuorateLag
        expr: raft_follower_lag_entries > 1000 or raft_commit_index - raft_fsm_index > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.peer_id $labels.server_id }} is {{ $value }} entries behind.'
          do: 'Run "npx --no-install quorate status ADDRESS". Check disk, network and apply() latency.'
          runbook: 'docs/operations/troubleshooting.md#writes-are-slow'
      - alert: QuorateLeaderChanges
        expr: increase(raft_leader_changes[15m]) >= 4
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.server_id }} has seen 4 or more leader changes in 15 minutes.'
          do: 'Search the logs for "the event loop was blocked". Then check disk and network latency.'
          runbook: 'docs/operations/troubleshooting.md#the-leader-keeps-changing'
      - alert: QuorateDiskAlmostFull
        # The second line covers servers that report no spare space.
        expr: >-
          raft_disk_spare_bytes < 1e9
          or (raft_disk_free_bytes < 1e9 unless raft_disk_spare_bytes >= 0)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.server_id }} has less than 1 GB of disk space to spare, and takes no writes once that is used.'
          do: 'Free space or enlarge the disk. Delete nothing in the data directory, but you can move aside/ (left by a reset) to another disk.'
          runbook: 'docs/operations/troubleshooting.md#the-disk-is-full'
      - alert: QuorateSnapshotsFailing
        expr: raft_snapshot_failures >= 2 or raft_snapshot_worker_failed == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The snapshots or the snapshot worker of {{ $labels.server_id }} are failing.'
          do: 'Do not restart the server, because it may be unable to start again. Run "npx --no-install quorate status ADDRESS" to see the cause and the fix.'
          runbook: 'docs/operations/troubleshooting.md#snapshots-fail'
      - alert: QuorateCertificateExpiring
        # The second line covers servers that report no warning time.
        expr: >-
          raft_certificate_warning_seconds <= time()
          or (raft_certificate_expiry_seconds - time() < 14 * 86400 unless raft_certificate_warning_seconds > 0)
        labels: { severity: warning }
        annotations:
          summary: 'The certificate, CA or CRL of {{ $labels.server_id }} is about to expire, or has expired.'
          do: 'Renew it now; the log of the server says which one. Once it expires, new connections to the server will fail.'
          runbook: 'docs/operations/tls.md'
