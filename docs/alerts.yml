# Prometheus alert rules for the metrics of extra/otellock. They need a scrape interval of a minute or less.
groups:
  - name: distlock
    rules:
      - alert: DistlockLeaseLost
        # The second line finds a loss before a process's first scrape, which increase() does not see.
        expr: |
          increase(distlock_lock_losses_total[10m]) > 0
          or (distlock_lock_losses_total > 0 unless last_over_time(distlock_lock_losses_total[1d] offset 10m))
        labels:
          severity: critical
        annotations:
          summary: A lease was lost, so its work may have overlapped with another run. The log has the key.

      - alert: DistlockRedisUnavailable
        # Neither a few stray errors nor a failover with a guard of 30 s fire this.
        expr: sum without (distlock_lock_operation) (increase(distlock_lock_errors_total{error_type="unavailable"}[2m])) > 5
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Attempts or renewals keep failing. Redis is down, overloaded or short of replicas.

      # The share of a process's requests that a node fails. A node that refuses renewals cannot take the holder's key.
      - record: distlock_lock_node:failures:ratio_rate2m
        expr: |
          sum without (distlock_lock_operation, distlock_lock_vote) (
            rate(distlock_lock_votes_total{distlock_lock_vote="unreachable"}[2m])
            or rate(distlock_lock_votes_total{distlock_lock_operation="extend", distlock_lock_vote="refused"}[2m])
            or 0 * rate(distlock_lock_votes_total[2m])
          ) / sum without (distlock_lock_operation, distlock_lock_vote) (rate(distlock_lock_votes_total[2m]))

      - alert: DistlockNodeFailing
        # A restart does not fire this. The second line requires a node that works, so an outage does not either.
        expr: |
          distlock_lock_node:failures:ratio_rate2m > 0.1
          and ignoring (distlock_lock_node) distlock_lock_node:failures:ratio_rate2m <= 0.1
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.distlock_lock_node }} of a quorum keeps failing, so a further failure may stop all locks.
          description: The log line "a node is failing" has the error. Restart no other node until this one is back.

      - alert: DistlockRedisRejects
        expr: |
          increase(distlock_lock_errors_total{error_type="rejected"}[10m]) > 0
          or (distlock_lock_errors_total{error_type="rejected"} > 0 unless last_over_time(distlock_lock_errors_total[1d] offset 10m))
        labels:
          severity: critical
        annotations:
          summary: Redis rejects requests, as for a wrong password or a missing permission.

      - alert: DistlockLocksAtRisk
        # A process that gets or renews locks repeats a warning about replicas every five minutes.
        expr: |
          increase(distlock_lock_warnings_total[10m]) > 0
          or (distlock_lock_warnings_total > 0 unless last_over_time(distlock_lock_warnings_total[1d] offset 10m))
        labels:
          severity: warning
        annotations:
          summary: Redis evicts keys, or a master has too many replicas for MinReplicas, so a lock can get two holders.
          description: Run distlock check with the settings of your program. It names the cause and the remedy.
