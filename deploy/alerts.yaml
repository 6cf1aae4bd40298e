# Alerts for Prometheus: name this file in `rule_files`. Scrape /metrics of every node, with one job
# for each database, whose name begins with "cronosdb".
groups:
  - name: cronosdb
    rules:
      - alert: CronosDBDown
        expr: up{job=~"cronosdb.*"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Look at the end of its log."
      - alert: CronosDBReadOnly
        expr: cronosdb_read_only == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} rejects writes"
          description: "The disk is full or fails; /health/ready says which."
      - alert: CronosDBDamage
        expr: cronosdb_damaged_reads_total > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has read damaged data"
          description: "The log names the file. See Damage in docs/operations/running.md."
      - alert: CronosDBSlowDisk
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (rate(cronosdb_log_sync_seconds_bucket[5m])))
          > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Writes wait for the log of {{ $labels.instance }}"
          description: "One sync in a hundred takes more than 0.5 s."
      - alert: CronosDBEventsLate
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (rate(cronosdb_fire_lag_seconds_bucket[5m])))
          > 5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} delivers events late"
          description: "One in a hundred is more than 5 s late: the machine or the workers are overloaded."
      - alert: CronosDBBacklog
        expr: >-
          max by (job) (cronosdb_events_ready) > 1000
          and max by (job) (deriv(cronosdb_events_ready[10m])) >= 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Due events of {{ $labels.job }} wait, and do not get fewer"
          description: "Workers are too slow, gone or paused. GET /api/v1/groups shows the group."
      - alert: CronosDBDeadLetters
        expr: sum by (job) (increase(cronosdb_events_dead_lettered_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Events of {{ $labels.job }} have failed for good"
          description: "GET /api/v1/dead-letters/errors shows why."
      - alert: CronosDBQueriesFailing
        expr: max by (job) (cronosdb_standing_queries_failing) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Continuous queries, subscriptions or bindings of {{ $labels.job }} fail"
          description: "The log and SHOW CONTINUOUS QUERIES tell which."
      - alert: CronosDBBackupOld
        expr: >-
          time() - max by (job) (cronosdb_backup_last_success_timestamp_seconds > 0)
          > 2 * 86400
        labels: { severity: critical }
        annotations:
          summary: "The newest backup of {{ $labels.job }} is more than two days old"
          description: "The log tells why backups fail. Adapt this rule to --backup-interval."
      - alert: CronosDBBackupBehind
        expr: cronosdb_backup_unsent_age_seconds > 120
        labels: { severity: critical }
        annotations:
          summary: "The newest writes of {{ $labels.instance }} are not in --backup-url"
          description: "The log and cronosdb status tell why."
      - alert: CronosDBBackupFailing
        expr: increase(cronosdb_backup_errors_total[15m]) > 1
        labels: { severity: warning }
        annotations:
          summary: "Backups of {{ $labels.instance }} fail again and again"
          description: "The log tells why."
      - alert: CronosDBLoginsRefused
        expr: rate(cronosdb_logins_refused_total[5m]) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses many logins"
          description: "A client has a wrong password, or someone guesses. ACL LOG shows who."
      - alert: CronosDBCertificateExpires
        expr: cronosdb_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within 14 days"
          description: "Renew it and reload the server."
      - alert: CronosDBClockBehind
        expr: cronosdb_clock_behind_ms > 60000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is behind its newest write"
          description: "It is wrong, or was. See docs/operations/running.md."
      - alert: CronosDBFewFiles
        expr: process_open_fds{job=~"cronosdb.*"} / process_max_fds > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has nearly as many files and connections as it may"
          description: "CLIENT LIST shows the clients. Or raise LimitNOFILE."
      - alert: CronosDBNoLeader
        expr: max by (job) (cronosdb_cluster_leading) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} leads"
          description: "Nothing is answered. cronosdb cluster status shows the nodes and the NATS servers."
      - alert: CronosDBNodeMissing
        expr: cronosdb_cluster_nodes < max_over_time(cronosdb_cluster_nodes[1h])
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} hears fewer nodes than before"
          description: "cronosdb cluster status shows which one is gone."
      - alert: CronosDBReplicasDiffer
        expr: max by (job) (cronosdb_cluster_nodes_differing) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The nodes of {{ $labels.job }} do not all have the same data"
          description: "cronosdb cluster status names the node. See Emergencies in docs/operations/cluster.md."
      - alert: CronosDBFollowerBehind
        expr: cronosdb_cluster_lag_seconds > 30
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is far behind the leader"
          description: "It would need long to take over. Its machine or disk is too slow."
