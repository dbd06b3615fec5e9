# Prometheus alert rules for a migration from ZooKeeper to KRaft, and for disks. Add this file to rule_files, and scrape every Kedge node.
# The rules assume one Prometheus job for each Kafka cluster.
groups:
  - name: kedge-migration
    rules:
      - alert: KedgeMigrationOnHold
        expr: kedge_migration_state{state="holding"} and on (job, instance) kedge_migration_active == 1
        labels:
          severity: warning
        annotations:
          summary: "The migration is on hold."
          description: "An operator or the guard rails put it on hold. kedge migrate status shows the reason."
      - alert: KedgeMigrationBlocked
        expr: kedge_migration_state{state="blocked"} and on (job, instance) kedge_migration_active == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The migration is blocked."
          description: "kedge migrate status shows the problem and its fix."
      - alert: KedgeMigrationStalled
        expr: kedge_migration_state{state=~"joining|copying|rolling-back|undoing"} and on (job, instance) kedge_migration_active == 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "The migration has been in the state {{ $labels.state }} for ten minutes."
          description: "kedge migrate status shows what it is waiting for."
      - alert: KedgeNoActiveController
        expr: max by (job) (kedge_migration_active) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The quorum has no active controller."
          description: "Check that a majority of the voters run and reach each other."
      - alert: KedgeMirrorLagging
        expr: kedge_migration_mirror_lag > 1000 and on (job, instance) kedge_migration_active == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "ZooKeeper is {{ $value }} records behind the quorum."
          description: "A rollback and the finalization wait for it. Check ZooKeeper."
      - alert: KedgeRollbackNotPossible
        expr: kedge_migration_rollback_possible == 0 unless on (job, instance) kedge_migration_state{state=~"final|undoing"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A rollback would be refused."
          description: "kedge migrate rollback, without --execute, shows why. This is expected once Apache Kafka brokers run in KRaft mode."
      - alert: KedgeVerifyFoundDifferences
        expr: kedge_migration_last_verify_different == 1
        labels:
          severity: critical
        annotations:
          summary: "ZooKeeper and the quorum differed at the last comparison."
          description: "Run kedge migrate verify. Do not finalize while it lists differences."
      - alert: KedgeExternalZooKeeperWrites
        expr: kedge_migration_foreign_writes_unacknowledged > 0 and on (job, instance) kedge_migration_active == 1
        labels:
          severity: warning
        annotations:
          summary: "Something other than the quorum has written to ZooKeeper."
          description: "kedge migrate status lists the znodes. Stop the tool, and run kedge migrate acknowledge."
      - alert: KedgeCanaryLostRecords
        expr: kedge_canary_records_lost_total > 0
        labels:
          severity: critical
        annotations:
          summary: "The canary has lost {{ $value }} acknowledged records."
          description: "Look for an unclean leader election or a lost disk. Other topics may have lost records too."
      - alert: KedgeCanaryDuplicatedRecords
        expr: kedge_canary_records_duplicated_total > 0
        labels:
          severity: warning
        annotations:
          summary: "The canary has read {{ $value }} records twice."
          description: "A broker did not recognize the retry of an idempotent producer."
      - alert: KedgeCanaryFailing
        expr: kedge_canary_failing_partitions > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The canary cannot use {{ $value }} of its partitions."
          description: "kedge migrate status shows the error."
      - alert: KedgeOfflinePartitions
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions have no leader that serves them."
          description: "Start the brokers that hold their last in-sync replicas, and those that kedge_server_partitions_waiting_for_broker names."
      - alert: KedgePartitionsWaitForBroker
        expr: kedge_server_partitions_waiting_for_broker{broker=""} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions are not served, because their leader may have lost records."
          description: "By default, the wait has no time limit. Start the brokers that the leader's log names. If they are lost, run an unclean leader election."
  - name: kedge-storage
    rules:
      - alert: KedgeLogDirectoryAlmostFull
        expr: kedge_log_directory_usable_bytes < 2 * kedge_log_directory_reserve_bytes
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.logDirectory }} rejects records, or is about to."
          description: "Free some space, or lower the retention. Writes resume by themselves."
      - alert: KedgeLogDirectoryStalled
        expr: kedge_log_directory_stalled > 0
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.logDirectory }} does not respond."
          description: "Its partitions are not served. The directory goes offline after kedge.log.dir.io.timeout.ms."
      - alert: KedgeLogDirectoryOffline
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} log directories are offline."
          description: "Repair or replace the disk, and restart the broker."
      - alert: KedgeDamagedReplicas
        expr: kedge_log_damaged_replicas > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} replicas have damaged records that are not repaired."
          description: "kedge scrub --describe shows what the repair waits for."
      - alert: KedgeDamagedControllerFiles
        expr: kedge_controller_damaged_files > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} metadata files of this controller are damaged and not repaired."
          description: "The controller may not start again. Its log names the files and the remedy."
      - alert: KedgeCommittedRecordsTruncated
        expr: kedge_server_truncations_below_high_watermark_total > 0
        labels:
          severity: critical
        annotations:
          summary: "The broker has truncated committed records since it started."
          description: "Its log names the files in which it has saved them. Read them with kedge dump-log."
      - alert: KedgePartitionsUnderMinIsr
        expr: kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions reject records with acks=all."
          description: "Start the stopped brokers. Begin with those that kedge_server_partitions_waiting_for_broker names."
