# Prometheus alert rules for Picket. Scrape all servers of a cluster in one job whose name begins with "picket".
# Severity: critical needs action at once, warning on the same day, info in the same week.
# Only the master that serves exports picket_metadata_revision, so the rules use it to tell that master from the rest.
groups:
  - name: picket
    rules:
      # One alert for each check of `picket cluster status`, which names the affected servers. The master decides them.
      - alert: PicketNoActiveMaster
        expr: >-
          min by (job) (picket_check_failures{check="active_master"}) > 0
          or count by (job) (up{job=~"picket.*"}) unless on (job) picket_metadata_revision
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No master of {{ $labels.job }} is serving, or it cannot be scraped.
          remedy: Start the masters; a group also needs a majority of its etcd members. If they have moved, or the cluster was restored elsewhere, give the new address with --master or in client.toml, and leave the old masters stopped.
          action: Run `picket admin masters`.

      - alert: PicketMetadataReadOnly
        expr: max without (check) (picket_check_failures{check="metadata_writable"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The master {{ $labels.instance }} rejects changes.
          remedy: Free space on the master's disk or in etcd. If the disk is failing, run 'picket admin backup DIR' before you stop the master, and then replace it. After a failed sync, the master needs a restart.
          action: Run `picket admin report`.

      - alert: PicketHistoryLost
        expr: max by (job) (picket_check_failures{check="history"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The master of {{ $labels.job }} has lost history.
          remedy: Start the master on its newest metadata, or adopt the restored ones.
          action: Run `picket admin adopt --dry-run`.

      - alert: PicketNoChunkserver
        expr: max by (job) (picket_check_failures{check="any_chunkserver"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No chunkserver of {{ $labels.job }} is live.
          remedy: Start or add chunkservers.
          action: Run `picket admin report`.

      - alert: PicketChunksUnreadable
        expr: max by (job) (picket_check_failures{check="chunks_readable"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Unreadable chunks in {{ $labels.job }}: {{ $value }}."
          remedy: Bring back the servers or disks that held the replicas. Restore what is lost with 'picket chunk mend', or delete the files, also from snapshots and the trash.
          action: Run `picket fsck /`.

      - alert: PicketSpaceExhausted
        expr: max by (job) (picket_check_failures{check="space_left"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Too few chunkservers of {{ $labels.job }} have free space for a write.
          remedy: Add a server or a disk, or delete files.
          action: Run `picket df -h`.

      - alert: PicketChunkserverDead
        expr: max by (job) (picket_check_failures{check="chunkservers"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Dead chunkservers in {{ $labels.job }}: {{ $value }}."
          remedy: Start the server. After a disk swap run 'sudo picket cluster replace-disk' on its machine, and after a change of address 'sudo picket cluster change-address'. If it is gone for good, decommission it by its ID.
          action: Run `picket admin report`.

      - alert: PicketTooFewChunkservers
        expr: max by (job) (picket_check_failures{check="write_replicas"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Too few chunkservers of {{ $labels.job }} are in service for a write.
          remedy: Start, add or recommission chunkservers, or lower min_write_replicas.
          action: Run `picket admin report`.

      - alert: PicketPortUnreachable
        expr: max by (job) (picket_check_failures{check="ports"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Running servers that cannot be reached in {{ $labels.job }}: {{ $value }}."
          remedy: Open the server's port in the firewalls, or correct the address that it advertises.
          action: Run `picket cluster status`.

      - alert: PicketWriteProbeFailing
        expr: max by (job) (picket_check_failures{check="write_probe"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Test writes fail in {{ $labels.job }}.
          remedy: Let the chunkservers reach each other's ports, also with large packets, or repair the directory that is named.
          action: Run `picket cluster status`.

      - alert: PicketClientWritesFailing
        expr: max by (job) (picket_check_failures{check="client_writes"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A client's writes keep failing in {{ $labels.job }}.
          remedy: Let that host reach the chunkservers' ports, also with large packets.
          action: Run `picket cluster status`.

      - alert: PicketNoStandby
        expr: max by (job) (picket_check_failures{check="failover"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The masters of {{ $labels.job }} may not survive the loss of a machine.
          remedy: Start the standbys, or add masters up to three with 'picket cluster invite master'.
          action: Run `picket admin masters`.

      - alert: PicketStandbyDown
        expr: max by (job) (picket_check_failures{check="standbys"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Masters that cannot take over in {{ $labels.job }}: {{ $value }}."
          remedy: Start or repair the master, or remove it with 'picket cluster remove'.
          action: Run `picket admin masters`.

      - alert: PicketEtcdMemberDown
        expr: max by (job) (picket_check_failures{check="etcd"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Problems with etcd members in {{ $labels.job }}: {{ $value }}."
          remedy: Start or repair the etcd member on its machine; the cluster stops without a majority of them.
          action: Run `systemctl status picket-etcd`.

      - alert: PicketGatewayDown
        expr: max by (job) (picket_check_failures{check="gateways"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Stopped or dead gateways in {{ $labels.job }}: {{ $value }}."
          remedy: Start the gateway on its machine, or remove a retired one with 'picket gateway forget'.
          action: Run `systemctl status picket-gateway`.

      - alert: PicketSafeMode
        expr: max by (job) (picket_check_failures{check="safe_mode"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The master of {{ $labels.job }} is in safe mode.
          remedy: Start the missing chunkservers, or leave safe mode.
          action: Run `picket admin safemode get`.

      - alert: PicketDiskUnusable
        expr: max by (job) (picket_check_failures{check="disks"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Chunkservers with an unusable disk in {{ $labels.job }}: {{ $value }}."
          remedy: Free space on the disk, or mount or repair it. Put a new disk into service with 'picket disk add', or with 'sudo picket cluster replace-disk' on its machine if it is the server's only one.
          action: Run `picket admin report`.

      - alert: PicketMetadataScrubFailing
        expr: max by (job) (picket_check_failures{check="metadata_scrub"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The master of {{ $labels.job }} cannot verify its metadata.
          remedy: Check the master's disk, and keep the newest backup safe.
          action: Run `picket admin report`.

      - alert: PicketReplicasAhead
        expr: max by (job) (picket_check_failures{check="metadata_current"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Replicas that are newer than the metadata in {{ $labels.job }}: {{ $value }}."
          remedy: Adopt or discard the replicas.
          action: Run `picket admin adopt --dry-run`.

      - alert: PicketChunksAtRisk
        expr: max by (job) (picket_check_failures{check="last_replica"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Chunks of {{ $labels.job }} with one replica left: {{ $value }}."
          remedy: Stop no other chunkserver until the chunks are repaired.
          action: Run `picket admin repair status`.

      - alert: PicketChunksUnderReplicated
        expr: max by (job) (picket_check_failures{check="replication"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Chunks with too few replicas in {{ $labels.job }}: {{ $value }}."
          remedy: Wait for the repair, which starts by itself.
          action: Run `picket admin repair status`.

      - alert: PicketRepairBlocked
        expr: max by (job) (picket_check_failures{check="repair"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Chunks of {{ $labels.job }} that cannot be re-replicated: {{ $value }}."
          remedy: Start or add chunkservers, or lower the files' replication.
          action: Run `picket admin repair status`.

      - alert: PicketChunksStuck
        expr: max by (job) (picket_check_failures{check="open_chunks"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Stuck open chunks in {{ $labels.job }}: {{ $value }}."
          remedy: Start the chunks' servers, and recover the files' leases.
          action: Run `picket fsck --open /`.

      - alert: PicketSpaceNearlyFull
        expr: max by (job) (picket_check_failures{check="space"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The disks of {{ $labels.job }} are nearly full.
          remedy: Add a server or a disk, or delete files.
          action: Run `picket df -h`.

      - alert: PicketMetadataDiskLow
        expr: max without (check) (picket_check_failures{check="metadata_space"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The master {{ $labels.instance }} has less than 2 GiB of free disk space.
          remedy: Free space on the master's disk before it reaches disk_reserve.
          action: Run `picket admin masters`.

      - alert: PicketEtcdFilling
        expr: max without (check) (picket_check_failures{check="etcd_space"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The etcd of {{ $labels.job }} uses more than half of its quota.
          remedy: Look for a lagging master, and for keys that are not Picket's.
          action: Run `picket admin masters`.

      # The check misses a master's own certificate, so each server is also held to a third of the default
      # `certificate_lifetime`. The check adds the holders that export no metric.
      - alert: PicketCertificateExpiring
        expr: >-
          picket_certificate_days_left < 30
          or on (job) max by (job) (picket_check_failures{check="certificates"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A certificate of {{ or $labels.instance $labels.job }} is not being renewed.
          remedy: Find in the holder's log why it does not renew, or revoke a retired holder.
          action: Run `picket admin security status`.

      - alert: PicketClockSkew
        expr: max by (job) (picket_check_failures{check="clocks"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Servers whose clock differs from the master's in {{ $labels.job }}: {{ $value }}."
          remedy: Turn on time synchronisation on that machine and on the active master.
          action: Run `timedatectl status`.

      - alert: PicketDeletionDelayed
        expr: max by (job) (picket_check_failures{check="safe_clock"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The master's clock in {{ $labels.job }} differs from the safe clock, which delays deletion by age."
          remedy: If the master's clock is wrong, set it right. If it is right, as after an outage or a restore, wait or run 'picket admin clock accept'.
          action: Run `picket admin clock`.

      - alert: PicketBackupFailing
        expr: max by (job) (picket_check_failures{check="scheduled_backup"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The scheduled metadata backup of {{ $labels.job }} fails or is overdue.
          remedy: Remove the cause that the active master logs; it tries again by itself.
          action: Run `journalctl -u picket-master`.

      - alert: PicketAuditLogFailing
        expr: max by (job) (picket_check_failures{check="audit_log"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The audit log of {{ $labels.job }} cannot be written.
          remedy: Make sure that the active master can write to its audit log.
          action: Run `journalctl -u picket-master`.

      - alert: PicketChunksMisplaced
        expr: max by (job) (picket_check_failures{check="placement"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Chunks of {{ $labels.job }} that depend too much on one host or rack: {{ $value }}."
          remedy: Start or add chunkservers with free space on other hosts or racks, or store coded files as replicas.
          action: Run `picket fsck /`.

      - alert: PicketChunksNotCounted
        expr: max by (job) (picket_check_failures{check="census"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The master of {{ $labels.job }} does not know the state of the chunks.
          remedy: Wait for the count; if it fails, check the master's disk.
          action: Run `picket cluster status`.

      - alert: PicketBackgroundTaskFailing
        expr: max by (job) (picket_check_failures{check="background_tasks"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Background tasks of {{ $labels.job }} that have stopped or fallen behind: {{ $value }}."
          remedy: Remove the cause that the active master logs; if there is none, restart it.
          action: Run `journalctl -u picket-master`.

      - alert: PicketScrubBehind
        expr: max by (job) (picket_check_failures{check="scrub"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Servers of {{ $labels.job }} whose scrub is off or overdue: {{ $value }}."
          remedy: Change the setting that is named, and restart that server.
          action: Run `picket scrub status`.

      - alert: PicketArchiveBehind
        expr: max by (job) (picket_check_failures{check="archive"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The metadata archive of {{ $labels.job }} has too few copies that are up to date.
          remedy: Start the chunkservers that are down, and free space on the full ones. Until then, back up the metadata.
          action: Run `picket admin backup ./picket-backup`.

      - alert: PicketNotEncrypted
        expr: max by (job) (picket_check_failures{check="encryption"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} directories of {{ $labels.job }} are not encrypted, or are locked.'
          remedy: Replace each such disk by an encrypted one, or unlock it. If it encrypts by itself, name it in its server's self_encrypting.
          action: Run `picket admin report`.

      - alert: PicketKeyNotSaved
        expr: max by (job) (picket_check_failures{check="saved_key"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No saved key can restore {{ $labels.job }}.
          remedy: Copy security/authority.pem from the active master's directory to a safe place, and confirm the copy.
          action: Run `picket admin security confirm-key /mnt/safe/authority.pem`.

      - alert: PicketMirrorBehind
        expr: max by (job) (picket_check_failures{check="mirrors"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} mirrors from or to {{ $labels.job }} are late or failing.'
          remedy: Start the mirror, or remove the cause that the list shows. Forget a mirror that has ended.
          action: Run `picket mirror status`.

      - alert: PicketLocksSuspended
        expr: max by (job) (picket_check_failures{check="locks"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A restore has suspended locks of {{ $labels.job }}.
          remedy: Give each lock of an outside leader its present token with 'picket guard reset --token', and then run 'picket guard resume'. For the lock of a promoted mirror, such as .NAME.mirror, repeat 'picket mirror promote' instead.
          action: Run `picket guard marks /`.

      - alert: PicketDiskDamagesReplicas
        expr: max by (job) (picket_check_failures{check="damaged_disks"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} disks of {{ $labels.job }} keep damaging their replicas.'
          remedy: Look for errors of that disk in the kernel's log and for programs that change its files, and replace it.
          action: Run `picket scrub status`.

      - alert: PicketNoBackup
        expr: max by (job) (picket_check_failures{check="first_backup"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The only master of {{ $labels.job }} has never been backed up.
          remedy: Back up the metadata to another machine, and set backup_dir for scheduled backups.
          action: Run `picket admin backup ./picket-backup`.

      - alert: PicketBackupOld
        expr: max by (job) (picket_check_failures{check="backup"}) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: The metadata of {{ $labels.job }} have no recent backup.
          remedy: Back up the metadata, or let the master do so on a schedule.
          action: Run `picket admin backup ./picket-backup`.

      - alert: PicketSnapshotScheduleFailing
        expr: max by (job) (picket_check_failures{check="snapshot_schedules"}) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: '{{ $value }} snapshot schedules of {{ $labels.job }} are failing.'
          remedy: Remove the cause that the list of schedules shows, such as too many snapshots.
          action: Run `picket snapshot schedule`.

      - alert: PicketExpiryHeldUp
        expr: max by (job) (picket_check_failures{check="s3_expiry"}) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: 'Expiry rules of {{ $labels.job }} are paused, or cannot be applied everywhere.'
          remedy: The log of the master names what was skipped. If expiry is paused, check the rules.
          action: Run `journalctl -u picket-master`.

      - alert: PicketUserMirrorBehind
        expr: max by (job) (picket_check_failures{check="user_mirrors"}) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: '{{ $value }} mirrors of ordinary users of {{ $labels.job }} are late or failing.'
          remedy: Tell the owner of the mirror, or forget one that has ended.
          action: Run `picket mirror status`.

      - alert: PicketVolumeNeedsAttention
        expr: max by (job) (picket_check_failures{check="volumes"}) > 0
        for: 5m
        labels: {severity: info}
        annotations:
          summary: 'A volume of {{ $labels.job }} is nearly full, or its holder is silent.'
          remedy: If a volume is full, resize it. If its holder is silent, start the service elsewhere, or revoke the grant.
          action: Run `picket volume ls`.

      - alert: PicketDiskSlow
        expr: max by (job) (picket_check_failures{check="slow_disks"}) > 0
        for: 5m
        labels: {severity: info}
        annotations:
          summary: '{{ $value }} disks of {{ $labels.job }} are slow.'
          remedy: Look for errors of that disk in the kernel's log, and replace it. If other programs use it, move them elsewhere.
          action: Run `picket admin top`.

      - alert: PicketRepeatedTakeovers
        expr: max by (job) (picket_check_failures{check="takeovers"}) > 0
        for: 5m
        labels: {severity: info}
        annotations:
          summary: 'The active master of {{ $labels.job }} keeps failing.'
          remedy: Find in the previous masters' logs why they crashed or stalled, such as a slow disk or too little memory.
          action: Run `journalctl -u picket-master`.

      - alert: PicketMixedVersions
        expr: max by (job) (picket_check_failures{check="versions"}) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "Servers whose release differs from the master's in {{ $labels.job }}: {{ $value }}."
          remedy: Finish the upgrade.
          action: Run `picket cluster status`.

      - alert: PicketCaExpiring
        expr: max by (job) (picket_check_failures{check="ca"}) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: The newest CA of {{ $labels.job }} expires within 180 days.
          remedy: Replace the CA.
          action: Run `picket admin security rotate-ca`.

      - alert: PicketSpaceLow
        expr: max by (job) (picket_check_failures{check="space_headroom"}) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: Less than 15% of the space of {{ $labels.job }} is free.
          remedy: Add a server or a disk, or delete files.
          action: Run `picket df -h`.

      - alert: PicketCodingBlocked
        expr: max by (job) (picket_check_failures{check="coding"}) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.job }} is too small for an erasure coding policy, so {{ $value }} chunks stay replicated.'
          remedy: Start or add chunkservers, free space on full ones, or choose a code with fewer fragments.
          action: Run `picket admin repair status`.

      # The margin has fallen to nothing. Files that are kept without redundancy on purpose fail neither check.
      - alert: PicketMarginLost
        expr: >-
          max by (job, level) (picket_margin) == 0
          and on (job, level) max by (job, level) (max_over_time(picket_margin[1d])) > 0
          and on (job) max by (job) (picket_check_failures{check=~"replication|placement"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The loss of one more {{ $labels.level }} can lose data of {{ $labels.job }}.
          action: Run `picket cluster status`.

      # Single processes, as Prometheus sees them.
      - alert: PicketMasterUnhealthy
        expr: picket_healthy == 0 and on (job, instance) picket_metadata_revision
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The master {{ $labels.instance }} is unhealthy.
          action: Run `picket admin report`.

      - alert: PicketServerUnhealthy
        expr: picket_healthy == 0 unless on (job, instance) picket_metadata_revision
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The server {{ $labels.instance }} is unhealthy.
          action: Read its /healthz and its log.

      - alert: PicketScrapeFailing
        expr: up{job=~"picket.*"} == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The server {{ $labels.instance }} cannot be scraped.
          action: Check the server, and the monitor's certificate.

      # A server accepts connections up to half of its descriptors.
      - alert: PicketDescriptorsLow
        expr: process_open_fds{job=~"picket.*"} / process_max_fds > 0.4
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The server {{ $labels.instance }} may be near its connection limit.
          action: Raise `LimitNOFILE`, or find the client that holds the connections.
