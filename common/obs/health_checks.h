// The list of checks behind `picket cluster status`, the console and deploy/monitoring/alerts.yml.
// master/operations/status/verdict.h decides them. Their names and alerts are part of the public interface.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

namespace picket::checks {

// The severity of a failed check.
inline constexpr std::string_view kCritical = "critical";  // the verdict is "critical"
inline constexpr std::string_view kWarning = "warning";    // the verdict is at best "degraded"
inline constexpr std::string_view kInfo = "info";          // does not affect the verdict

struct Definition {
  std::string_view name;
  std::string_view severity;
  std::string_view alert;
  std::string_view remedy;
  std::string_view command;  // the first step
};

// The most severe first.
inline constexpr auto kAll = std::to_array<Definition>({
    {"active_master", kCritical, "PicketNoActiveMaster",
     "Start the masters; a group also needs a majority of its etcd members. If they have moved, or the cluster was "
     "restored elsewhere, give the new address with --master or in client.toml, and leave the old masters stopped.",
     "picket admin masters"},
    {"metadata_writable", kCritical, "PicketMetadataReadOnly",
     "Free space on the master's disk or in etcd. If the disk is failing, run 'picket admin backup DIR' before you "
     "stop the master, and then replace it. After a failed sync, the master needs a restart.",
     "picket admin report"},
    {"history", kCritical, "PicketHistoryLost", "Start the master on its newest metadata, or adopt the restored ones.",
     "picket admin adopt --dry-run"},
    {"any_chunkserver", kCritical, "PicketNoChunkserver", "Start or add chunkservers.", "picket admin report"},
    {"chunks_readable", kCritical, "PicketChunksUnreadable",
     "Bring back the servers or disks that held the replicas. Restore what is lost with 'picket chunk mend', or delete "
     "the files, also from snapshots and the trash.",
     "picket fsck /"},
    {"space_left", kCritical, "PicketSpaceExhausted", "Add a server or a disk, or delete files.", "picket df -h"},

    {"chunkservers", kWarning, "PicketChunkserverDead",
     "Start the server. After a disk swap run 'sudo picket cluster replace-disk' on its machine, and after a change of "
     "address 'sudo picket cluster change-address'. If it is gone for good, decommission it by its ID.",
     "picket admin report"},
    {"write_replicas", kWarning, "PicketTooFewChunkservers",
     "Start, add or recommission chunkservers, or lower min_write_replicas.", "picket admin report"},
    {"ports", kWarning, "PicketPortUnreachable",
     "Open the server's port in the firewalls, or correct the address that it advertises.", "picket cluster status"},
    {"write_probe", kWarning, "PicketWriteProbeFailing",
     "Let the chunkservers reach each other's ports, also with large packets, or repair the directory that is named.",
     "picket cluster status"},
    {"client_writes", kWarning, "PicketClientWritesFailing",
     "Let that host reach the chunkservers' ports, also with large packets.", "picket cluster status"},
    {"failover", kWarning, "PicketNoStandby",
     "Start the standbys, or add masters up to three with 'picket cluster invite master'.", "picket admin masters"},
    {"standbys", kWarning, "PicketStandbyDown",
     "Start or repair the master, or remove it with 'picket cluster remove'.", "picket admin masters"},
    {"etcd", kWarning, "PicketEtcdMemberDown",
     "Start or repair the etcd member on its machine; the cluster stops without a majority of them.",
     "systemctl status picket-etcd"},
    {"gateways", kWarning, "PicketGatewayDown",
     "Start the gateway on its machine, or remove a retired one with 'picket gateway forget'.",
     "systemctl status picket-gateway"},
    {"safe_mode", kWarning, "PicketSafeMode", "Start the missing chunkservers, or leave safe mode.",
     "picket admin safemode get"},
    {"disks", kWarning, "PicketDiskUnusable",
     "Free space on the disk, or mount or repair it. Put a new disk into service with 'picket disk add', or with 'sudo "
     "picket cluster replace-disk' on its machine if it is the server's only one.",
     "picket admin report"},
    {"metadata_scrub", kWarning, "PicketMetadataScrubFailing",
     "Check the master's disk, and keep the newest backup safe.", "picket admin report"},
    {"metadata_current", kWarning, "PicketReplicasAhead", "Adopt or discard the replicas.",
     "picket admin adopt --dry-run"},
    {"last_replica", kWarning, "PicketChunksAtRisk", "Stop no other chunkserver until the chunks are repaired.",
     "picket admin repair status"},
    {"replication", kWarning, "PicketChunksUnderReplicated", "Wait for the repair, which starts by itself.",
     "picket admin repair status"},
    {"repair", kWarning, "PicketRepairBlocked", "Start or add chunkservers, or lower the files' replication.",
     "picket admin repair status"},
    {"open_chunks", kWarning, "PicketChunksStuck", "Start the chunks' servers, and recover the files' leases.",
     "picket fsck --open /"},
    {"space", kWarning, "PicketSpaceNearlyFull", "Add a server or a disk, or delete files.", "picket df -h"},
    {"metadata_space", kWarning, "PicketMetadataDiskLow",
     "Free space on the master's disk before it reaches disk_reserve.", "picket admin masters"},
    {"etcd_space", kWarning, "PicketEtcdFilling", "Look for a lagging master, and for keys that are not Picket's.",
     "picket admin masters"},
    {"certificates", kWarning, "PicketCertificateExpiring",
     "Find in the holder's log why it does not renew, or revoke a retired holder.", "picket admin security status"},
    {"clocks", kWarning, "PicketClockSkew", "Turn on time synchronisation on that machine and on the active master.",
     "timedatectl status"},
    {"safe_clock", kWarning, "PicketDeletionDelayed",
     "If the master's clock is wrong, set it right. If it is right, as after an outage or a restore, wait or run "
     "'picket admin clock accept'.",
     "picket admin clock"},
    {"scheduled_backup", kWarning, "PicketBackupFailing",
     "Remove the cause that the active master logs; it tries again by itself.", "journalctl -u picket-master"},
    {"audit_log", kWarning, "PicketAuditLogFailing", "Make sure that the active master can write to its audit log.",
     "journalctl -u picket-master"},
    {"placement", kWarning, "PicketChunksMisplaced",
     "Start or add chunkservers with free space on other hosts or racks, or store coded files as replicas.",
     "picket fsck /"},
    {"census", kWarning, "PicketChunksNotCounted", "Wait for the count; if it fails, check the master's disk.",
     "picket cluster status"},
    {"background_tasks", kWarning, "PicketBackgroundTaskFailing",
     "Remove the cause that the active master logs; if there is none, restart it.", "journalctl -u picket-master"},
    {"scrub", kWarning, "PicketScrubBehind", "Change the setting that is named, and restart that server.",
     "picket scrub status"},
    {"archive", kWarning, "PicketArchiveBehind",
     "Start the chunkservers that are down, and free space on the full ones. Until then, back up the metadata.",
     "picket admin backup ./picket-backup"},
    {"encryption", kWarning, "PicketNotEncrypted",
     "Replace each such disk by an encrypted one, or unlock it. If it encrypts by itself, name it in its server's "
     "self_encrypting.",
     "picket admin report"},
    {"saved_key", kWarning, "PicketKeyNotSaved",
     "Copy security/authority.pem from the active master's directory to a safe place, and confirm the copy.",
     "picket admin security confirm-key /mnt/safe/authority.pem"},
    {"mirrors", kWarning, "PicketMirrorBehind",
     "Start the mirror, or remove the cause that the list shows. Forget a mirror that has ended.",
     "picket mirror status"},
    {"locks", kWarning, "PicketLocksSuspended",
     "Give each lock of an outside leader its present token with 'picket guard reset --token', and then run 'picket "
     "guard resume'. For the lock of a promoted mirror, such as .NAME.mirror, repeat 'picket mirror promote' instead.",
     "picket guard marks /"},
    {"damaged_disks", kWarning, "PicketDiskDamagesReplicas",
     "Look for errors of that disk in the kernel's log and for programs that change its files, and replace it.",
     "picket scrub status"},
    {"first_backup", kWarning, "PicketNoBackup",
     "Back up the metadata to another machine, and set backup_dir for scheduled backups.",
     "picket admin backup ./picket-backup"},

    {"backup", kInfo, "PicketBackupOld", "Back up the metadata, or let the master do so on a schedule.",
     "picket admin backup ./picket-backup"},
    {"snapshot_schedules", kInfo, "PicketSnapshotScheduleFailing",
     "Remove the cause that the list of schedules shows, such as too many snapshots.", "picket snapshot schedule"},
    {"s3_expiry", kInfo, "PicketExpiryHeldUp",
     "The log of the master names what was skipped. If expiry is paused, check the rules.",
     "journalctl -u picket-master"},
    {"user_mirrors", kInfo, "PicketUserMirrorBehind", "Tell the owner of the mirror, or forget one that has ended.",
     "picket mirror status"},
    {"volumes", kInfo, "PicketVolumeNeedsAttention",
     "If a volume is full, resize it. If its holder is silent, start the service elsewhere, or revoke the grant.",
     "picket volume ls"},
    {"slow_disks", kInfo, "PicketDiskSlow",
     "Look for errors of that disk in the kernel's log, and replace it. If "
     "other programs use it, move them elsewhere.",
     "picket admin top"},
    {"takeovers", kInfo, "PicketRepeatedTakeovers",
     "Find in the previous masters' logs why they crashed or stalled, such "
     "as a slow disk or too little memory.",
     "journalctl -u picket-master"},
    {"versions", kInfo, "PicketMixedVersions", "Finish the upgrade.", "picket cluster status"},
    {"ca", kInfo, "PicketCaExpiring", "Replace the CA.", "picket admin security rotate-ca"},
    {"space_headroom", kInfo, "PicketSpaceLow", "Add a server or a disk, or delete files.", "picket df -h"},
    {"coding", kInfo, "PicketCodingBlocked",
     "Start or add chunkservers, free space on full ones, or choose a code with fewer fragments.",
     "picket admin repair status"},
});

// A check by its name. An unknown name does not compile.
struct Id {
  consteval Id(const char* name) {
    while (kAll.at(index).name != name) ++index;
  }
  size_t index = 0;
};

}  // namespace picket::checks
