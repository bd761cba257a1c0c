# Alerts for every problem that docs/operations.md describes.
#
# The rules expect that Prometheus scrapes all processes of a cluster as the job `trioxide`; see
# prometheus.yaml. If you scrape several clusters, give each its own `namespace` label.
#
# A former leader keeps exporting stale values, so cluster-wide rules query only the current leader.
groups:
  - name: "trioxide: processes and groups"
    rules:
      - alert: TrioxideProcessDown
        expr: >-
          up{job="trioxide"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.instance }} does not respond
          description: >-
            The process has stopped, hangs, or is unreachable. Start it again; its log
            says why it ended.
      - alert: TrioxideProcessNotReady
        expr: process_ready == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} is not ready
          description: >-
            The process runs, but cannot do its work: it has no leader, or has not
            caught up with it.
      - alert: TrioxideNoLeader
        expr: sum by (job, namespace, group) (raft_is_leader) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            The group {{ $labels.group }} has no leader
          description: >-
            No request that needs this group succeeds. A majority of its members must
            run and reach each other.
      - alert: TrioxideMemberWithoutVote
        expr: raft_members_without_vote > 0 and on (instance, group) raft_is_leader == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value }} members of the group {{ $labels.group }} do not vote
          description: >-
            The loss of one more member may stop the group. `trioxide admin status`
            names the member; start it, or read its log.
      - alert: TrioxideMemberHasProblem
        expr: raft_member_has_problem == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The member of {{ $labels.group }} at {{ $labels.instance }} has a problem
          description: >-
            It does not catch up with its leader, its disk has lost log entries that were
            synced, or its rows are inconsistent. `trioxide admin status` shows the
            details.
      - alert: TrioxideInvariantViolated
        expr: invariant_violations_total > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            Rows of the table {{ $labels.table }} break an invariant
          description: >-
            This is a bug, or an error of the memory or the disk. Report it with the lines
            `a row violates an invariant` of the log.
      - alert: TrioxidePanic
        expr: >-
          increase(process_panics_total[1h]) > 0 or (process_panics_total > 0 unless
          process_panics_total offset 1h)
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} had a panic
          description: This is a bug. Report it with the log of the process.
  - name: "trioxide: data"
    rules:
      - alert: TrioxideSafeMode
        expr: >-
          scm_safe_mode == 1 and on (instance) raft_is_leader{group="scm"} == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The cluster is in safe mode and refuses writes
          description: >-
            Too few datanodes have reported since the start. Start them. If they are
            permanently lost: `trioxide admin scm safe-mode --leave`.
      - alert: TrioxideDatanodeDown
        expr: >-
          sum by (instance, job, namespace) (scm_datanodes{state=~"stale|dead"}) > 0 and
          on (instance) raft_is_leader{group="scm"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value }} datanodes do not respond
          description: >-
            Their containers are copied to other datanodes. `trioxide admin datanode
            list` names them.
      - alert: TrioxideReplicasMissing
        expr: >-
          scm_containers_under_replicated > 0 and on (instance)
          raft_is_leader{group="scm"} == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value }} containers have too few replicas
          description: >-
            They should have been repaired by now. Check that enough datanodes run and
            have free space.
      - alert: TrioxideContainersMissing
        expr: >-
          scm_containers_missing > 0 and on (instance) raft_is_leader{group="scm"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $value }} containers have no replica
          description: Reads of their objects fail. Start a datanode that has a replica.
      - alert: TrioxideBlocksDamaged
        expr: >-
          scm_blocks_damaged > 0 and on (instance) raft_is_leader{group="scm"} == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value }} blocks are damaged on some replica
          description: >-
            They should have been repaired from other replicas by now. Check the disks
            of the datanodes.
      - alert: TrioxideBlocksLost
        expr: >-
          scm_blocks_lost > 0 and on (instance) raft_is_leader{group="scm"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $value }} blocks have no intact replica
          description: Restore their objects from a backup. The log names the blocks.
      - alert: TrioxideReadsFailed
        expr: >-
          increase(om_reads_failed_total[1h]) > 0 or (om_reads_failed_total > 0 unless
          om_reads_failed_total offset 1h)
        labels:
          severity: critical
        annotations:
          summary: Reads failed because no replica responded
          description: >-
            Clients got 503. `trioxide admin status` names the last object.
  - name: "trioxide: disks"
    rules:
      - alert: TrioxideStorageFull
        expr: >-
          om_storage_full == 1 and on (instance) raft_is_leader{group="om"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The storage is full
          description: >-
            Writes get 507 `StorageFull`. Delete objects or add disks.
      - alert: TrioxideStorageAlmostFull
        expr: >-
          sum by (job, namespace) (datanode_disk_free_bytes) / sum by (job, namespace)
          (datanode_disk_size_bytes) < 0.15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value | humanizePercentage }} of the storage is free
          description: Delete objects or add disks before writes fail.
      - alert: TrioxideDiskFailed
        expr: datanode_disk_failed == 1
        labels:
          severity: critical
        annotations:
          summary: >-
            The disk {{ $labels.disk }} of {{ $labels.instance }} is out of service
          description: >-
            It failed or is not mounted. `trioxide admin status` has the reason.
      - alert: TrioxideDiskReadErrors
        expr: datanode_disk_read_errors > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            The disk {{ $labels.disk }} of {{ $labels.instance }} returned I/O errors
          description: The disk, its cable or its controller has a fault. Check the kernel log.
      - alert: TrioxideLogIncomplete
        expr: >-
          increase(raft_wal_torn_writes_total[1d]) > 0 or (raft_wal_torn_writes_total > 0
          unless raft_wal_torn_writes_total offset 1d)
        labels:
          severity: warning
        annotations:
          summary: >-
            The last write to the log of {{ $labels.instance }} was incomplete
          description: This is normal after a crash. Otherwise check the disk.
  - name: "trioxide: clocks and certificates"
    rules:
      - alert: TrioxideClockWrong
        expr: abs(clock_offset_seconds) > 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            The clock of {{ $labels.instance }} is wrong by {{ $value | humanizeDuration
            }}
          description: Check the time service of this machine.
      - alert: TrioxideClockJumped
        expr: >-
          om_clock_in_doubt == 1 and on (instance) raft_is_leader{group="om"} == 1
        labels:
          severity: warning
        annotations:
          summary: >-
            The clock of the OM's leader jumped
          description: >-
            Object locks and lifecycle rules follow it later. If the time is correct,
            run `trioxide admin om confirm-clock`.
      - alert: TrioxideCertificateExpires
        expr: tls_certificate_expires_timestamp_seconds - time() < 7 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: >-
            The certificate of the {{ $labels.listener }} listener at {{
            $labels.instance }} expires in {{ $value | humanizeDuration }}
          description: >-
            Replace the files. Trioxide reads them again within ten seconds. If it cannot
            use them, the log has the reason.
      - alert: TrioxideCertificateFaulty
        # A certificate that expires soon also counts as faulty, but has its own alert.
        expr: >-
          tls_certificate_faulty == 1 unless tls_certificate_expires_timestamp_seconds -
          time() < 7 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The new certificate of the {{ $labels.listener }} listener at {{
            $labels.instance }} is not valid
          description: The previous one stays in use. The log has the reason.
  - name: "trioxide: requests"
    rules:
      - alert: TrioxideRequestsFail
        expr: >-
          sum by (job, namespace)
          (rate(gateway_requests_total{outcome=~"InternalError|ServiceUnavailable|SlowDown"}[5m]))
          / sum by (job, namespace) (rate(gateway_requests_total[5m])) > 0.01
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $value | humanizePercentage }} of the requests fail with 500 or 503
          description: >-
            The OM has no leader, there are no free blocks, or too many requests. See
            `trioxide admin status`.
      - alert: TrioxideConnectionsRefused
        expr: >-
          increase(connections_refused_total[10m]) > 0 or (connections_refused_total > 0
          unless connections_refused_total offset 10m)
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} refuses connections
          description: >-
            One address opened too many connections. If it is your proxy, add it to
            `gateway.trusted_proxies`.
      - alert: TrioxideSlowClientsEnded
        expr: >-
          increase(slow_clients_ended_total[10m]) > 0 or (slow_clients_ended_total > 0 unless
          slow_clients_ended_total offset 10m)
        labels:
          severity: warning
        annotations:
          summary: >-
            Transfers of slow clients are aborted at {{ $labels.instance }}
          description: >-
            Other clients were waiting for a connection or for memory. Raise
            `gateway.max_connections` or `memory`.
      - alert: TrioxideAuditLogIncomplete
        expr: >-
          increase(gateway_audit_lines_dropped_total[1h]) > 0 or
          (gateway_audit_lines_dropped_total > 0 unless gateway_audit_lines_dropped_total
          offset 1h)
        labels:
          severity: critical
        annotations:
          summary: >-
            The audit log of {{ $labels.instance }} is incomplete
          description: >-
            The disk was full, or no process read standard output. Free some space;
            logging continues automatically.
      - alert: TrioxideEventsDelayed
        expr: >-
          om_events_oldest_seconds > 600 and on (instance) raft_is_leader{group="om"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The destination {{ $labels.destination }} does not accept events
          description: >-
            `trioxide admin notifications` shows the reason.
      - alert: TrioxideEventsSetAside
        expr: >-
          increase(om_events_dead_total[1h]) > 0 or (om_events_dead_total > 0 unless
          om_events_dead_total offset 1h)
        labels:
          severity: critical
        annotations:
          summary: >-
            Events for {{ $labels.destination }} were set aside
          description: >-
            When the destination works again, run `trioxide admin notifications
            --destination {{ $labels.destination }} --revive`.
