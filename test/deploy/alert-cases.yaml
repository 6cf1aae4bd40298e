# For `promtool test rules`: each alert fires for the instance "bad", and not for "good".
rule_files: [../../deploy/alerts.yaml]
tests:
  - name: Down
    interval: 1m
    input_series:
      - series: 'up{job="cronosdb-bad", instance="bad"}'
        values: "0x40"
      - series: 'up{job="cronosdb-good", instance="good"}'
        values: "1x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBDown
        exp_alerts:
          - exp_labels: { severity: critical, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "bad does not answer"
              description: "Look at the end of its log."
  - name: ReadOnly
    interval: 1m
    input_series:
      - series: 'cronosdb_read_only{job="cronosdb-bad", instance="bad"}'
        values: "1x40"
      - series: 'cronosdb_read_only{job="cronosdb-good", instance="good"}'
        values: "0x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBReadOnly
        exp_alerts:
          - exp_labels: { severity: critical, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "bad rejects writes"
              description: "The disk is full or fails; /health/ready says which."
  - name: Damage
    interval: 1m
    input_series:
      - series: 'cronosdb_damaged_reads_total{job="cronosdb-bad", instance="bad"}'
        values: "0x20 1x19"
      - series: 'cronosdb_damaged_reads_total{job="cronosdb-good", instance="good"}'
        values: "0x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBDamage
        exp_alerts:
          - exp_labels: { severity: critical, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "bad has read damaged data"
              description: "The log names the file. See Damage in docs/operations/running.md."
  - name: SlowDisk
    interval: 1m
    input_series:
      - series: 'cronosdb_log_sync_seconds_bucket{job="cronosdb-bad", instance="bad", le="0.1"}'
        values: "0+0x40"
      - series: 'cronosdb_log_sync_seconds_bucket{job="cronosdb-bad", instance="bad", le="10"}'
        values: "0+60x40"
      - series: 'cronosdb_log_sync_seconds_bucket{job="cronosdb-bad", instance="bad", le="+Inf"}'
        values: "0+60x40"
      - series: 'cronosdb_log_sync_seconds_bucket{job="cronosdb-good", instance="good", le="0.1"}'
        values: "0+60x40"
      - series: 'cronosdb_log_sync_seconds_bucket{job="cronosdb-good", instance="good", le="10"}'
        values: "0+60x40"
      - series: 'cronosdb_log_sync_seconds_bucket{job="cronosdb-good", instance="good", le="+Inf"}'
        values: "0+60x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBSlowDisk
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "Writes wait for the log of bad"
              description: "One sync in a hundred takes more than 0.5 s."
  - name: EventsLate
    interval: 1m
    input_series:
      - series: 'cronosdb_fire_lag_seconds_bucket{job="cronosdb-bad", instance="bad", le="0.1"}'
        values: "0+0x40"
      - series: 'cronosdb_fire_lag_seconds_bucket{job="cronosdb-bad", instance="bad", le="10"}'
        values: "0+60x40"
      - series: 'cronosdb_fire_lag_seconds_bucket{job="cronosdb-bad", instance="bad", le="+Inf"}'
        values: "0+60x40"
      - series: 'cronosdb_fire_lag_seconds_bucket{job="cronosdb-good", instance="good", le="0.1"}'
        values: "0+60x40"
      - series: 'cronosdb_fire_lag_seconds_bucket{job="cronosdb-good", instance="good", le="10"}'
        values: "0+60x40"
      - series: 'cronosdb_fire_lag_seconds_bucket{job="cronosdb-good", instance="good", le="+Inf"}'
        values: "0+60x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBEventsLate
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "bad delivers events late"
              description: "One in a hundred is more than 5 s late: the machine or the workers are overloaded."
  - name: Backlog
    interval: 1m
    input_series:
      - series: 'cronosdb_events_ready{job="cronosdb-bad", instance="bad"}'
        values: "2000+10x40"
      - series: 'cronosdb_events_ready{job="cronosdb-good", instance="good"}'
        values: "9000-100x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBBacklog
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad }
            exp_annotations:
              summary: "Due events of cronosdb-bad wait, and do not get fewer"
              description: "Workers are too slow, gone or paused. GET /api/v1/groups shows the group."
  - name: DeadLetters
    interval: 1m
    input_series:
      - series: 'cronosdb_events_dead_lettered_total{job="cronosdb-bad", instance="bad"}'
        values: "5x30 6x9"
      - series: 'cronosdb_events_dead_lettered_total{job="cronosdb-good", instance="good"}'
        values: "5x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBDeadLetters
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad }
            exp_annotations:
              summary: "Events of cronosdb-bad have failed for good"
              description: "GET /api/v1/dead-letters/errors shows why."
  - name: QueriesFailing
    interval: 1m
    input_series:
      - series: 'cronosdb_standing_queries_failing{job="cronosdb-bad", instance="bad"}'
        values: "1x40"
      - series: 'cronosdb_standing_queries_failing{job="cronosdb-good", instance="good"}'
        values: "0x35 1x4"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBQueriesFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad }
            exp_annotations:
              summary: "Continuous queries, subscriptions or bindings of cronosdb-bad fail"
              description: "The log and SHOW CONTINUOUS QUERIES tell which."
  - name: BackupOld
    interval: 1m
    input_series:
      - series: 'cronosdb_backup_last_success_timestamp_seconds{job="cronosdb-bad", instance="bad"}'
        values: "1x3000"
      - series: 'cronosdb_backup_last_success_timestamp_seconds{job="cronosdb-good", instance="good"}'
        values: "1+60x3000"
    alert_rule_test:
      - eval_time: 50h
        alertname: CronosDBBackupOld
        exp_alerts:
          - exp_labels: { severity: critical, job: cronosdb-bad }
            exp_annotations:
              summary: "The newest backup of cronosdb-bad is more than two days old"
              description: "The log tells why backups fail. Adapt this rule to --backup-interval."
  - name: BackupBehind
    interval: 1m
    input_series:
      - series: 'cronosdb_backup_unsent_age_seconds{job="cronosdb-bad", instance="bad"}'
        values: "0+60x10"
      - series: 'cronosdb_backup_unsent_age_seconds{job="cronosdb-good", instance="good"}'
        values: "11x10"
    alert_rule_test:
      - eval_time: 5m
        alertname: CronosDBBackupBehind
        exp_alerts:
          - exp_labels: { severity: critical, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "The newest writes of bad are not in --backup-url"
              description: "The log and cronosdb status tell why."
  - name: BackupFailing
    interval: 1m
    input_series:
      - series: 'cronosdb_backup_errors_total{job="cronosdb-bad", instance="bad"}'
        values: "0+0.2x40"
      - series: 'cronosdb_backup_errors_total{job="cronosdb-good", instance="good"}'
        values: "3x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBBackupFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "Backups of bad fail again and again"
              description: "The log tells why."
  - name: LoginsRefused
    interval: 1m
    input_series:
      - series: 'cronosdb_logins_refused_total{job="cronosdb-bad", instance="bad"}'
        values: "0+600x40"
      - series: 'cronosdb_logins_refused_total{job="cronosdb-good", instance="good"}'
        values: "0+1x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBLoginsRefused
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "bad refuses many logins"
              description: "A client has a wrong password, or someone guesses. ACL LOG shows who."
  - name: CertificateExpires
    interval: 1m
    input_series:
      - series: 'cronosdb_tls_certificate_expiry_timestamp_seconds{job="cronosdb-bad", instance="bad"}'
        values: "86400x40"
      - series: 'cronosdb_tls_certificate_expiry_timestamp_seconds{job="cronosdb-good", instance="good"}'
        values: "NaN+0x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBCertificateExpires
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "The certificate of bad expires within 14 days"
              description: "Renew it and reload the server."
  - name: ClockBehind
    interval: 1m
    input_series:
      - series: 'cronosdb_clock_behind_ms{job="cronosdb-bad", instance="bad"}'
        values: "90000x40"
      - series: 'cronosdb_clock_behind_ms{job="cronosdb-good", instance="good"}'
        values: "0x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBClockBehind
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "The clock of bad is behind its newest write"
              description: "It is wrong, or was. See docs/operations/running.md."
  - name: FewFiles
    interval: 1m
    input_series:
      - series: 'process_open_fds{job="cronosdb-bad", instance="bad"}'
        values: "90x40"
      - series: 'process_max_fds{job="cronosdb-bad", instance="bad"}'
        values: "100x40"
      - series: 'process_open_fds{job="cronosdb-good", instance="good"}'
        values: "9x40"
      - series: 'process_max_fds{job="cronosdb-good", instance="good"}'
        values: "100x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBFewFiles
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "bad has nearly as many files and connections as it may"
              description: "CLIENT LIST shows the clients. Or raise LimitNOFILE."
  - name: NoLeader
    interval: 1m
    input_series:
      - series: 'cronosdb_cluster_leading{job="cronosdb-bad", instance="bad"}'
        values: "0x40"
      - series: 'cronosdb_cluster_leading{job="cronosdb-good", instance="good"}'
        values: "1x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: cronosdb-bad }
            exp_annotations:
              summary: "No node of cronosdb-bad leads"
              description: "Nothing is answered. cronosdb cluster status shows the nodes and the NATS servers."
  - name: NodeMissing
    interval: 1m
    input_series:
      - series: 'cronosdb_cluster_nodes{job="cronosdb-bad", instance="bad"}'
        values: "3x20 2x19"
      - series: 'cronosdb_cluster_nodes{job="cronosdb-good", instance="good"}'
        values: "3x20 2 3x18"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBNodeMissing
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "bad hears fewer nodes than before"
              description: "cronosdb cluster status shows which one is gone."
  - name: ReplicasDiffer
    interval: 1m
    input_series:
      - series: 'cronosdb_cluster_nodes_differing{job="cronosdb-bad", instance="bad"}'
        values: "0x20 1x19"
      - series: 'cronosdb_cluster_nodes_differing{job="cronosdb-good", instance="good"}'
        values: "0x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBReplicasDiffer
        exp_alerts:
          - exp_labels: { severity: critical, job: cronosdb-bad }
            exp_annotations:
              summary: "The nodes of cronosdb-bad do not all have the same data"
              description: "cronosdb cluster status names the node. See Emergencies in docs/operations/cluster.md."
  - name: FollowerBehind
    interval: 1m
    input_series:
      - series: 'cronosdb_cluster_lag_seconds{job="cronosdb-bad", instance="bad"}'
        values: "60x40"
      - series: 'cronosdb_cluster_lag_seconds{job="cronosdb-good", instance="good"}'
        values: "0x40"
    alert_rule_test:
      - eval_time: 40m
        alertname: CronosDBFollowerBehind
        exp_alerts:
          - exp_labels: { severity: warning, job: cronosdb-bad, instance: bad }
            exp_annotations:
              summary: "bad is far behind the leader"
              description: "It would need long to take over. Its machine or disk is too slow."
