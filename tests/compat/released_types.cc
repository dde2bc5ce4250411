// The fields and enumerators in the public headers of release 0.6.0, with their types. Checked at compile time.
// It leaves out some that the program's other files use.
#include <picket/access_keys.h>
#include <picket/buckets.h>
#include <picket/client.h>
#include <picket/cluster_status.h>
#include <picket/gateways.h>
#include <picket/guards.h>
#include <picket/hadoop.h>
#include <picket/machines.h>
#include <picket/masters.h>
#include <picket/mirrors.h>
#include <picket/mounts.h>
#include <picket/protection.h>
#include <picket/salvage.h>
#include <picket/security.h>
#include <picket/tokens.h>
#include <picket/user_load.h>

#include <type_traits>

namespace {

using namespace picket::client;
using Texts = std::vector<std::string>;
using Authority = SecurityStatus::Authority;
using PlaintextUse = SecurityStatus::PlaintextUse;
using PerHealth = uint64_t[kHealths];

// Whether all these members have exactly that type.
template <class Type, class... Members, class... Structs>
consteval bool Fields(Members Structs::*...) {
  return (std::is_same_v<Members, Type> && ...);
}

template <class Enum, class... More>
consteval bool Enumerators(Enum, More...) {
  return std::is_enum_v<Enum> && (std::is_same_v<More, Enum> && ...);
}

static_assert(Enumerators(SafeModeAction::kGet, SafeModeAction::kEnter, SafeModeAction::kLeave,
                          SafeModeAction::kForceExit));
static_assert(Enumerators(ServerAction::kDecommission, ServerAction::kMaintain, ServerAction::kRecommission,
                          ServerAction::kForget));
static_assert(Enumerators(BalanceAction::kPlan, BalanceAction::kRun, BalanceAction::kStop));
static_assert(Enumerators(FileType::kFile, FileType::kDirectory));
static_assert(Enumerators(Health::kHealthy, Health::kBeingWritten, Health::kUnderGoal, Health::kStuck, Health::kMissing,
                          Health::kLost, Health::kContradictory));
static_assert(Enumerators(Verdict::kValid, Verdict::kStale, Verdict::kForged, Verdict::kExpired));
static_assert(Enumerators(ErrorKind::kInvalidArgument, ErrorKind::kNotFound, ErrorKind::kAlreadyExists,
                          ErrorKind::kNotEmpty, ErrorKind::kNotDirectory, ErrorKind::kIsDirectory,
                          ErrorKind::kPermissionDenied, ErrorKind::kConflict, ErrorKind::kFenced, ErrorKind::kLeaseHeld,
                          ErrorKind::kUnavailable, ErrorKind::kTimeout, ErrorKind::kNoSpace, ErrorKind::kCorrupt,
                          ErrorKind::kUnsupported, ErrorKind::kInternal));
static_assert(Enumerators(DiskAction::kList, DiskAction::kAdd, DiskAction::kRemove));

static_assert(Fields<std::string>(&ReplicaInfo::server, &ReplicaInfo::address, &ReplicaInfo::rack, &ReplicaInfo::state,
                                  &ReplicaInfo::worth));
static_assert(Fields<uint64_t>(&ReplicaInfo::version, &ReplicaInfo::generation, &ReplicaInfo::length));
static_assert(Fields<bool>(&ReplicaInfo::counted));

static_assert(Fields<uint64_t>(&ChunkInfo::id, &ChunkInfo::index, &ChunkInfo::version, &ChunkInfo::minted,
                               &ChunkInfo::generation, &ChunkInfo::length));
static_assert(Fields<bool>(&ChunkInfo::sealed));
static_assert(Fields<uint32_t>(&ChunkInfo::digest, &ChunkInfo::lease_left_ms));
static_assert(Fields<std::string>(&ChunkInfo::primary, &ChunkInfo::path));
static_assert(Fields<std::vector<ReplicaInfo>>(&ChunkInfo::replicas));

static_assert(Fields<std::string>(&ServerInfo::id, &ServerInfo::address, &ServerInfo::rack, &ServerInfo::state,
                                  &ServerInfo::duty, &ServerInfo::software));
static_assert(Fields<uint64_t>(&ServerInfo::incarnation, &ServerInfo::total_bytes, &ServerInfo::free_bytes,
                               &ServerInfo::replica_count, &ServerInfo::replica_bytes));
static_assert(Fields<int64_t>(&ServerInfo::last_heartbeat_ms_ago));
static_assert(Fields<uint32_t>(&ServerInfo::epoch_mark));

static_assert(Fields<std::string>(&ClusterInfo::master, &ClusterInfo::cluster_id, &ClusterInfo::software,
                                  &ClusterInfo::state));
static_assert(Fields<uint32_t>(&ClusterInfo::epoch));
static_assert(Fields<uint64_t>(&ClusterInfo::epoch_nonce, &ClusterInfo::revision, &ClusterInfo::inode_count,
                               &ClusterInfo::chunk_count, &ClusterInfo::open_files, &ClusterInfo::chunks_under_goal,
                               &ClusterInfo::chunks_missing, &ClusterInfo::garbage_chunks));
static_assert(Fields<int64_t>(&ClusterInfo::uptime_ms));
static_assert(Fields<std::vector<ServerInfo>>(&ClusterInfo::servers));

static_assert(Fields<uint64_t>(&MissingChunk::chunk));
static_assert(Fields<std::string>(&MissingChunk::path));
static_assert(Fields<std::vector<std::string>>(&MissingChunk::last_on));

static_assert(Fields<std::string>(&SafeModeInfo::mode, &SafeModeInfo::reason));
static_assert(Fields<uint64_t>(&SafeModeInfo::chunks, &SafeModeInfo::reported, &SafeModeInfo::needed,
                               &SafeModeInfo::missing_count));
static_assert(Fields<double>(&SafeModeInfo::threshold));
static_assert(Fields<uint32_t>(&SafeModeInfo::extension_left_ms));
static_assert(Fields<std::vector<MissingChunk>>(&SafeModeInfo::missing));
static_assert(Fields<std::vector<ServerInfo>>(&SafeModeInfo::absent_servers));

static_assert(Fields<std::string>(&LeaseHolder::client, &LeaseHolder::writer_id));
static_assert(Fields<int64_t>(&LeaseHolder::renewed_ms_ago));

static_assert(Fields<std::string>(&RecoveryAnswer::server, &RecoveryAnswer::state, &RecoveryAnswer::error));
static_assert(Fields<bool>(&RecoveryAnswer::clean, &RecoveryAnswer::sealed));
static_assert(Fields<uint64_t>(&RecoveryAnswer::version, &RecoveryAnswer::length, &RecoveryAnswer::sealed_generation));

static_assert(Fields<std::string>(&LeaseInfo::path, &LeaseInfo::mode, &LeaseInfo::phase, &LeaseInfo::reason,
                                  &LeaseInfo::waiting_for, &LeaseInfo::stalled_holder));
static_assert(Fields<bool>(&LeaseInfo::pending, &LeaseInfo::lock, &LeaseInfo::recovering));
static_assert(Fields<uint64_t>(&LeaseInfo::inode, &LeaseInfo::generation, &LeaseInfo::open_chunk, &LeaseInfo::attempt,
                               &LeaseInfo::recovery_version));
static_assert(Fields<std::vector<LeaseHolder>>(&LeaseInfo::holders));
static_assert(Fields<uint32_t>(&LeaseInfo::soft_limit_ms, &LeaseInfo::hard_limit_ms, &LeaseInfo::attempts));
static_assert(Fields<int64_t>(&LeaseInfo::soft_left_ms, &LeaseInfo::hard_left_ms));
static_assert(Fields<std::vector<uint64_t>>(&LeaseInfo::open_chunks));
static_assert(Fields<std::vector<RecoveryAnswer>>(&LeaseInfo::answers));

static_assert(Fields<std::string>(&RepairQueueInfo::priority));
static_assert(Fields<uint64_t>(&RepairQueueInfo::chunks));

static_assert(Fields<uint64_t>(&CloneInfo::chunk, &CloneInfo::length));
static_assert(Fields<std::string>(&CloneInfo::path, &CloneInfo::source, &CloneInfo::target, &CloneInfo::priority));
static_assert(Fields<int64_t>(&CloneInfo::running_ms));

static_assert(Fields<uint64_t>(&BlockedRepair::chunk));
static_assert(Fields<std::string>(&BlockedRepair::path, &BlockedRepair::reason));

static_assert(Fields<std::string>(&RepairInfo::state));
static_assert(Fields<std::vector<RepairQueueInfo>>(&RepairInfo::queues));
static_assert(Fields<std::vector<CloneInfo>>(&RepairInfo::clones));
static_assert(Fields<uint64_t>(&RepairInfo::blocked_count, &RepairInfo::clones_done, &RepairInfo::clones_failed,
                               &RepairInfo::clones_cancelled, &RepairInfo::bytes_copied, &RepairInfo::excess_removed));
static_assert(Fields<std::vector<BlockedRepair>>(&RepairInfo::blocked));

static_assert(Fields<uint64_t>(&HeldChunk::chunk));
static_assert(Fields<std::string>(&HeldChunk::path, &HeldChunk::reason));

static_assert(Fields<std::string>(&ServerDutyInfo::id, &ServerDutyInfo::address, &ServerDutyInfo::rack,
                                  &ServerDutyInfo::state, &ServerDutyInfo::duty, &ServerDutyInfo::progress));
static_assert(Fields<int64_t>(&ServerDutyInfo::since_ns, &ServerDutyInfo::until_ns));
static_assert(Fields<bool>(&ServerDutyInfo::may_stop));
static_assert(Fields<uint64_t>(&ServerDutyInfo::held_count, &ServerDutyInfo::held_bytes, &ServerDutyInfo::open_count));
static_assert(Fields<std::vector<HeldChunk>>(&ServerDutyInfo::held));

static_assert(Fields<std::string>(&ServerLoad::id, &ServerLoad::address, &ServerLoad::rack));
static_assert(Fields<uint64_t>(&ServerLoad::total_bytes, &ServerLoad::replica_bytes));
static_assert(Fields<int64_t>(&ServerLoad::excess_bytes));
static_assert(Fields<bool>(&ServerLoad::within));

static_assert(Fields<std::string>(&BalanceInfo::state));
static_assert(Fields<double>(&BalanceInfo::average));
static_assert(Fields<bool>(&BalanceInfo::balanced, &BalanceInfo::finished));
static_assert(Fields<uint64_t>(&BalanceInfo::moving, &BalanceInfo::moved, &BalanceInfo::moved_bytes));
static_assert(Fields<std::vector<ServerLoad>>(&BalanceInfo::servers));

static_assert(Fields<std::string>(&QuarantineEntry::name, &QuarantineEntry::reason, &QuarantineEntry::path,
                                  &QuarantineEntry::refused));
static_assert(Fields<uint64_t>(&QuarantineEntry::chunk, &QuarantineEntry::version, &QuarantineEntry::generation,
                               &QuarantineEntry::bytes));
static_assert(Fields<int64_t>(&QuarantineEntry::since_ns));
static_assert(Fields<bool>(&QuarantineEntry::last_hope));

static_assert(Fields<uint64_t>(&AdoptItem::chunk, &AdoptItem::version, &AdoptItem::minted, &AdoptItem::length));
static_assert(Fields<std::string>(&AdoptItem::path, &AdoptItem::server, &AdoptItem::state, &AdoptItem::action));

static_assert(Fields<bool>(&AdoptReport::history_lost));
static_assert(Fields<uint32_t>(&AdoptReport::epoch));
static_assert(Fields<std::vector<AdoptItem>>(&AdoptReport::replicas));

static_assert(Fields<std::string>(&Quota::path));
static_assert(Fields<std::optional<uint64_t>>(&Quota::max_names, &Quota::max_bytes));
static_assert(Fields<uint64_t>(&Quota::names, &Quota::bytes));

static_assert(Fields<std::optional<uint64_t>>(&QuotaChange::max_names, &QuotaChange::max_bytes));
static_assert(Fields<bool>(&QuotaChange::clear_names, &QuotaChange::clear_bytes));

static_assert(Fields<std::optional<uint32_t>>(&DirectoryDefaults::replication));
static_assert(Fields<std::optional<uint64_t>>(&DirectoryDefaults::chunk_size, &DirectoryDefaults::trash_retention_ms));
static_assert(Fields<bool>(&DirectoryDefaults::inherit_trash_retention));

static_assert(Fields<std::string>(&Xattr::name, &Xattr::value));

static_assert(Fields<std::string>(&Options::master, &Options::config_file, &Options::user, &Options::group));
static_assert(Fields<uint32_t>(&Options::connect_timeout_ms, &Options::operation_timeout_ms));

static_assert(Fields<std::string>(&FileStatus::path, &FileStatus::owner, &FileStatus::group, &FileStatus::holder,
                                  &FileStatus::trashed_from));
static_assert(Fields<FileType>(&FileStatus::type));
static_assert(Fields<uint64_t>(&FileStatus::inode, &FileStatus::length, &FileStatus::stored_bytes,
                               &FileStatus::chunk_size, &FileStatus::chunk_count, &FileStatus::generation,
                               &FileStatus::create_revision, &FileStatus::mod_revision));
static_assert(Fields<uint32_t>(&FileStatus::mode, &FileStatus::replication));
static_assert(Fields<int64_t>(&FileStatus::mtime_ns, &FileStatus::trashed_at_ns, &FileStatus::trash_expires_ns));
static_assert(Fields<bool>(&FileStatus::open));
static_assert(Fields<std::optional<uint64_t>>(&FileStatus::trash_retention_ms));

static_assert(Fields<std::optional<uint64_t>>(&Conditions::if_revision, &Conditions::if_version));
static_assert(Fields<bool>(&Conditions::if_absent));

static_assert(Fields<bool>(&CreateOptions::overwrite, &CreateOptions::parents, &CreateOptions::sync_on_close));
static_assert(Fields<uint32_t>(&CreateOptions::replication, &CreateOptions::soft_limit_ms,
                               &CreateOptions::hard_limit_ms));
static_assert(Fields<uint64_t>(&CreateOptions::chunk_size));
static_assert(Fields<std::optional<uint32_t>>(&CreateOptions::mode));
static_assert(Fields<int64_t>(&CreateOptions::mtime_ns));
static_assert(Fields<Conditions>(&CreateOptions::conditions));
static_assert(Fields<std::string>(&CreateOptions::writer_id));

static_assert(Fields<bool>(&AppendOptions::create, &AppendOptions::sync_on_close));
static_assert(Fields<CreateOptions>(&AppendOptions::made));
static_assert(Fields<Conditions>(&AppendOptions::conditions));
static_assert(Fields<std::string>(&AppendOptions::writer_id));
static_assert(Fields<uint32_t>(&AppendOptions::soft_limit_ms, &AppendOptions::hard_limit_ms));

static_assert(Fields<Conditions>(&TruncateOptions::conditions));
static_assert(Fields<std::string>(&TruncateOptions::writer_id));

static_assert(Fields<bool>(&RemoveOptions::recursive, &RemoveOptions::skip_trash));
static_assert(Fields<Conditions>(&RemoveOptions::conditions));

static_assert(Fields<bool>(&FileContent::exists));
static_assert(Fields<std::string>(&FileContent::bytes));
static_assert(Fields<FileStatus>(&FileContent::status));

static_assert(Fields<CreateOptions>(&UpdateOptions::create));
static_assert(Fields<int>(&UpdateOptions::max_attempts));
static_assert(Fields<uint64_t>(&UpdateOptions::max_bytes));

static_assert(Fields<std::vector<FileStatus>>(&ListPage::entries));
static_assert(Fields<bool>(&ListPage::more, &ListPage::is_file));

static_assert(Fields<uint64_t>(&Summary::directories, &Summary::files, &Summary::bytes, &Summary::stored_bytes,
                               &Summary::bytes_with_replicas));

static_assert(Fields<bool>(&LeaseState::open));
static_assert(Fields<LeaseInfo>(&LeaseState::lease));
static_assert(Fields<FileStatus>(&LeaseState::status));
static_assert(Fields<uint32_t>(&LeaseState::lock_delay_left_ms));

static_assert(Fields<bool>(&Recovered::closed));
static_assert(Fields<uint64_t>(&Recovered::generation));
static_assert(Fields<FileStatus>(&Recovered::status));

static_assert(Fields<bool>(&FsckOptions::all_files, &FsckOptions::open_files, &FsckOptions::all_chunks));
static_assert(Fields<std::vector<std::string>>(&FsckOptions::gone));

static_assert(Fields<ChunkInfo>(&ChunkCheck::chunk));
static_assert(Fields<Health>(&ChunkCheck::health));
static_assert(Fields<std::string>(&ChunkCheck::reason));

static_assert(Fields<std::string>(&FileCheck::path, &FileCheck::reason));
static_assert(Fields<uint64_t>(&FileCheck::inode, &FileCheck::length, &FileCheck::chunk_size, &FileCheck::chunk_count));
static_assert(Fields<uint32_t>(&FileCheck::replication));
static_assert(Fields<Health>(&FileCheck::health));
static_assert(Fields<std::vector<ChunkCheck>>(&FileCheck::chunks));
static_assert(Fields<bool>(&FileCheck::continued));

static_assert(Fields<uint64_t>(&FsckTotals::directories, &FsckTotals::bytes, &FsckTotals::replicas, &FsckTotals::goals,
                               &FsckTotals::chunks_above_goal, &FsckTotals::chunks_in_one_rack,
                               &FsckTotals::open_files));
static_assert(Fields<PerHealth>(&FsckTotals::files, &FsckTotals::chunks));

static_assert(Fields<std::vector<FileCheck>>(&FsckPage::files));
static_assert(Fields<FsckTotals>(&FsckPage::totals));
static_assert(Fields<std::string>(&FsckPage::cursor, &FsckPage::warning));

static_assert(Fields<uint64_t>(&SetAside::chunk));
static_assert(Fields<std::string>(&SetAside::server, &SetAside::name));

static_assert(Fields<std::vector<SetAside>>(&SetAsideReplicas::replicas));
static_assert(Fields<uint32_t>(&SetAsideReplicas::not_searched));

static_assert(Fields<std::string>(&Explanation::Fact::name, &Explanation::Fact::value));

static_assert(Fields<std::string>(&Explanation::Replica::server, &Explanation::Replica::address,
                                  &Explanation::Replica::state, &Explanation::Replica::reason));
static_assert(Fields<uint64_t>(&Explanation::Replica::version, &Explanation::Replica::length));
static_assert(Fields<bool>(&Explanation::Replica::counts));

static_assert(Fields<std::string>(&Explanation::Step::command, &Explanation::Step::effect));

static_assert(Fields<std::string>(&Explanation::kind, &Explanation::name, &Explanation::state));
static_assert(Fields<std::vector<Explanation::Fact>>(&Explanation::facts));
static_assert(Fields<std::vector<std::string>>(&Explanation::reasons));
static_assert(Fields<std::vector<Explanation::Replica>>(&Explanation::replicas));
static_assert(Fields<std::vector<Explanation::Step>>(&Explanation::steps));

static_assert(Fields<bool>(&LockOptions::shared));
static_assert(Fields<uint32_t>(&LockOptions::wait_ms, &LockOptions::ttl_ms, &LockOptions::lock_delay_ms));
static_assert(Fields<std::string>(&LockOptions::writer_id));

static_assert(Fields<std::string>(&Sequencer::cluster, &Sequencer::path, &Sequencer::holder));
static_assert(Fields<uint64_t>(&Sequencer::inode, &Sequencer::generation, &Sequencer::key));
static_assert(Fields<bool>(&Sequencer::shared));

static_assert(Fields<Verdict>(&SequencerState::verdict));
static_assert(Fields<std::optional<Sequencer>>(&SequencerState::sequencer));
static_assert(Fields<uint64_t>(&SequencerState::newest_generation));
static_assert(Fields<std::string>(&SequencerState::holder, &SequencerState::detail));

static_assert(Fields<uint64_t>(&Record::offset, &Record::client, &Record::sequence));
static_assert(Fields<std::string>(&Record::bytes));

static_assert(Fields<std::string>(&Snapshot::path, &Snapshot::name, &Snapshot::content));
static_assert(Fields<int64_t>(&Snapshot::made_at_ns));

static_assert(Fields<ErrorKind>(&Error::kind));
static_assert(Fields<std::string>(&Error::code, &Error::message, &Error::next_step, &Error::holder));
static_assert(Fields<uint64_t>(&Error::token, &Error::mark));

static_assert(Fields<uint64_t>(&ScrubFinding::chunk));
static_assert(Fields<std::string>(&ScrubFinding::path, &ScrubFinding::what, &ScrubFinding::healed_by));
static_assert(Fields<int64_t>(&ScrubFinding::found_ns, &ScrubFinding::healed_ns));

static_assert(Fields<std::string>(&ScrubInfo::server, &ScrubInfo::address, &ScrubInfo::error, &ScrubInfo::state));
static_assert(Fields<int64_t>(&ScrubInfo::pass_began_ns, &ScrubInfo::next_pass_ns, &ScrubInfo::last_began_ns,
                              &ScrubInfo::last_ended_ns));
static_assert(Fields<uint64_t>(&ScrubInfo::pass_replicas, &ScrubInfo::pass_bytes, &ScrubInfo::left_bytes,
                               &ScrubInfo::bytes_per_second, &ScrubInfo::corrupt, &ScrubInfo::healed));
static_assert(Fields<std::vector<ScrubFinding>>(&ScrubInfo::findings));

static_assert(Fields<std::string>(&DiskInfo::path, &DiskInfo::state, &DiskInfo::reason));
static_assert(Fields<uint64_t>(&DiskInfo::total_bytes, &DiskInfo::free_bytes, &DiskInfo::replica_count,
                               &DiskInfo::replica_bytes));

static_assert(Fields<std::string>(&GatewayInfo::rpc_address, &GatewayInfo::data_address, &GatewayInfo::http_address,
                                  &GatewayInfo::rack, &MasterInfo::address, &MasterInfo::role, &MasterInfo::software,
                                  &MasterInfo::problem, &MastersInfo::cluster_id, &MastersInfo::group,
                                  &MastersInfo::active, &FailoverResult::previous, &FailoverResult::active,
                                  &Identity::cluster_id, &Identity::master, &Identity::credentials, &Identity::mode,
                                  &Identity::warning, &Authority::id, &PlaintextUse::user, &PlaintextUse::host,
                                  &WatchEvent::path, &WatchEvent::to, &WatchEvent::cursor));
static_assert(Fields<uint64_t>(&RepairInfo::starts_in_ms, &CreateOptions::expected_bytes,
                               &FsckTotals::chunks_misreplicated, &FsckTotals::chunks_on_one_host,
                               &CertificateInfo::serial, &PlaintextUse::seconds_ago, &WatchEvent::inode,
                               &WatchEvent::length, &WatchEvent::revision));
static_assert(Fields<int64_t>(&CertificateInfo::expires_ns, &Authority::expires_ns, &WatchEvent::time_ns));
static_assert(Fields<uint32_t>(&Quota::default_replication, &FailoverResult::epoch));
static_assert(Fields<bool>(&ServerDutyInfo::too_few_servers, &GatewayInfo::tls, &GatewayInfo::hadoop,
                           &CertificateInfo::renewed, &Authority::signing, &WatchEvent::is_directory,
                           &WatchEvent::overwrite, &WatchPage::more));
static_assert(Fields<Texts>(&WrittenFile::warnings, &MastersInfo::etcd, &Authority::holders,
                            &SecurityStatus::waiting_for));
static_assert(Fields<std::optional<uint32_t>>(&MasterInfo::epoch));
static_assert(Fields<std::optional<uint64_t>>(&MasterInfo::applied, &MasterInfo::lag));
static_assert(Fields<std::vector<PlaintextUse>>(&SecurityStatus::plaintext));
static_assert(Client::kFilesInFlight > 0 && ErrorKind::kCursorExpired > ErrorKind::kInternal);

static_assert(Fields<std::string>(&LeaseHolder::user, &LeaseHolder::host, &ClusterCheck::name, &ClusterCheck::severity,
                                  &ClusterCheck::alert, &ClusterCheck::summary, &ClusterCheck::remedy,
                                  &ClusterCheck::command, &ClusterStatus::cluster_id, &CodingProgress::waiting_for,
                                  &ConversionInfo::state, &ConversionInfo::last_failure, &GatewayInfo::ip,
                                  &GatewayInfo::kerberos_principal, &MachineInvitation::created_by,
                                  &MasterRemoval::etcd_member, &JoinOffer::cluster_id, &JoinOffer::masters,
                                  &JoinOffer::software, &JoinOffer::waiting_for, &MountInfo::principal,
                                  &MountInfo::address, &MountInfo::mount_point, &MountInfo::root, &ImportResult::name,
                                  &ImportResult::reason, &TokenInfo::renewer, &TokenInfo::real_user));
static_assert(Fields<uint64_t>(&ChunkInfo::fragment_of, &Quota::Amount::names, &Quota::Amount::bytes,
                               &ClusterCheck::failures, &CodingProgress::chunks_to_encode,
                               &CodingProgress::bytes_to_encode, &CodingProgress::chunks_to_decode,
                               &CodingProgress::bytes_to_decode, &CodingProgress::chunks_with_replicas,
                               &ConversionInfo::running, &ConversionInfo::encoded, &ConversionInfo::decoded,
                               &ConversionInfo::failed, &FragmentInfo::length, &FsckTotals::fragment_goals,
                               &MountInfo::attachment, &MountInfo::sessions, &MountInfo::locks,
                               &MountInfo::kept_files));
static_assert(Fields<int64_t>(&FileStatus::ctime_ns, &MachineInvitation::expires_ns, &JoinOffer::master_time_ns,
                              &JoinOffer::expires_ns, &MountInfo::renewed_ms_ago, &TokenInfo::issued_ns,
                              &TokenInfo::expires_ns, &TokenInfo::max_expires_ns));
static_assert(Fields<uint32_t>(&ReplicaInfo::fragment_index, &ChunkInfo::snapshot_replication, &FragmentInfo::index,
                               &MachineInvitation::count));
static_assert(Fields<bool>(&GatewayInfo::simple, &GatewayInfo::tokens, &JoinOffer::etcd_managed, &MountInfo::ending,
                           &SnapshotChange::directory, &Principal::imported));
static_assert(Fields<Texts>(&ClusterCheck::findings, &MachineInvitation::roles, &MasterRemoval::masters,
                            &MasterRemoval::warnings, &JoinOffer::etcd, &MastersInfo::warnings,
                            &Principal::proxy_from));
static_assert(Fields<Quota::Amount>(&Quota::in_snapshots, &Quota::in_overwrites, &Quota::in_trash));
static_assert(Fields<CodingTotals>(&ClusterInfo::coded));
static_assert(Fields<std::optional<CodingProgress>>(&ConversionInfo::progress));
static_assert(Client::kMayRead == 4 && Client::kMayWrite == 2 && Client::kMayExecute == 1);
static_assert(SpecialKind::kNone < SpecialKind::kUnknown && AclType::kMask < AclType::kOther);
static_assert(SnapshotChange::Kind::kCreated < SnapshotChange::Kind::kDeleted);

static_assert(Fields<std::string>(&ClusterStatus::margin_text, &GatewayInfo::s3_url, &JoinOffer::etcd_version,
                                  &JoinOffer::group_id, &SnapshotSchedule::failure, &RestoreReport::waiting_for,
                                  &RestoreReport::source, &RestoreReport::text, &hadoop::Exception::message,
                                  &hadoop::FileInfo::link_target, &hadoop::Block::Server::host,
                                  &hadoop::Block::Server::address, &hadoop::Block::Server::rack,
                                  &hadoop::Usage::coding_policy, &hadoop::ServerDefaults::user));
static_assert(Fields<uint64_t>(
    &ClusterInfo::chunks_misplaced, &FsckTotals::chunks_misplaced, &FsckTotals::trash_chunks_unreadable,
    &FsckTotals::trash_chunks_at_risk, &ClusterMargin::chunks, &ClusterMargin::unreadable_chunks,
    &ClusterMargin::Level::chunks, &LostRange::offset, &LostRange::length, &RestoreReport::revision,
    &RestoreReport::lost_changes, &RestoreReport::ended_sessions, &RestoreReport::adopted_chunks,
    &RestoreReport::unquarantined_chunks, &RestoreReport::found_files, &RestoreReport::missing_chunks,
    &RestoreReport::unadopted_replicas, &hadoop::FileInfo::file_id, &hadoop::Block::offset,
    &hadoop::Checksum::crcs_per_block, &hadoop::Usage::Counts::files, &hadoop::Usage::Counts::directories,
    &hadoop::Usage::Counts::space, &hadoop::ServerDefaults::block_size, &hadoop::Capacity::used_bytes,
    &hadoop::Capacity::remaining_bytes));
static_assert(Fields<uint32_t>(&AccessKeyInfo::number, &ClusterMargin::Level::losses, &ClusterMargin::Level::total,
                               &SnapshotSchedule::snapshots, &hadoop::Checksum::bytes_per_crc,
                               &hadoop::ServerDefaults::bytes_per_crc, &hadoop::ServerDefaults::packet_bytes,
                               &hadoop::ServerDefaults::buffer_bytes, &hadoop::ServerDefaults::storage_policy));
static_assert(Fields<int64_t>(&ClusterMargin::age_ms, &SnapshotSchedule::newest_ns, &RestoreReport::revision_ns,
                              &hadoop::Usage::space_quota));
static_assert(Fields<bool>(&ClusterInfo::chunks_counted, &Error::cluster_full, &LostRange::may_return,
                           &RestoreReport::finished, &hadoop::FileInfo::directory, &hadoop::FileInfo::snapshottable,
                           &hadoop::Block::hole, &hadoop::Listing::more));
static_assert(Fields<std::vector<std::string>>(&RestoreReport::damaged_files, &RestoreReport::reverted_files,
                                               &RestoreReport::absent_servers, &RestoreReport::warnings));
static_assert(Fields<ClusterMargin::Level>(&ClusterMargin::servers, &ClusterMargin::hosts, &ClusterMargin::racks));
static_assert(Fields<std::optional<ClusterMargin>>(&ClusterStatus::margin));
static_assert(Fields<hadoop::Usage::Counts>(&hadoop::Usage::in_snapshots));

static_assert(Fields<std::string>(&GatewayInfo::s3_root, &Guard::set_by, &Guard::holder, &LockMarkPage::next,
                                  &SnapshotRestore::Failure::path, &UserLoad::user));
static_assert(Fields<uint64_t>(&GuardPage::next, &RestoreReport::guards, &SnapshotRestore::reassigned,
                               &SnapshotRestore::failed));
static_assert(Fields<uint32_t>(&BucketInfo::cors_rules, &BucketInfo::expiry_rules, &ScheduleChange::released,
                               &UserLoad::waiting));
static_assert(Fields<int64_t>(&Guard::set_at_ns, &MirrorEnd::as_of_ns));
static_assert(Fields<double>(&UserLoad::busy_1m, &UserLoad::busy_15m, &UserLoad::requests_1m, &UserLoad::requests_15m));
static_assert(Fields<bool>(&BucketInfo::public_listing, &CreateOptions::keep_restrictions,
                           &GatewayInfo::s3_own_certificate, &Guard::arming, &Guard::suspended, &LockMark::suspended,
                           &MirrorEnd::late, &hadoop::SessionSettings::escape_colons));
static_assert(Fields<std::vector<std::string>>(&GatewayInfo::s3_names, &RestoreReport::guarded_directories));
static_assert(Fields<std::vector<UserLoad>>(&TopUsers::master, &TopUsers::disks, &TopUsers::gateways));
static_assert(Fields<Error>(&SnapshotRestore::Failure::error));

static_assert(Enumerators(ClockAction::kShow, ClockAction::kAccept, ClockAction::kForceAccept));
static_assert(Enumerators(VolumeState::kReady, VolumeState::kCloning, VolumeState::kRemoved));
static_assert(Fields<std::string>(&DiskInfo::encryption, &Identity::fingerprint, &Replacement::trash_path,
                                  &SnapshotRestore::Omission::path, &SnapshotRestore::Omission::setting, &Volume::name,
                                  &Volume::owner, &VolumeGrant::id, &VolumeMount::id, &VolumeMount::user,
                                  &VolumeMount::address, &VolumeMount::mount_point, &VolumePage::next));
static_assert(Fields<uint64_t>(&ClusterInfo::total_bytes, &ClusterInfo::free_bytes, &ClusterInfo::replica_bytes,
                               &NameState::revision, &NameState::directory, &NameState::inode, &NameState::version,
                               &Replacement::trash_retention_ms, &SnapshotRestore::omitted, &Volume::used));
static_assert(Fields<uint32_t>(&ClockStatus::agreeing_hosts, &Volume::replication, &Volume::snapshots));
static_assert(Fields<int64_t>(&ClockStatus::master_ns, &ClockStatus::safe_ns, &ClockStatus::moved_ns,
                              &VolumeMount::renewed_ms_ago));
static_assert(Fields<bool>(&Error::denied_by_mode, &FileStatus::public_by_acl, &FileStatus::public_by_policy,
                           &Replacement::history_forgotten, &VolumeMount::silent, &VolumeMount::ending));
static_assert(Fields<std::optional<uint64_t>>(&ClockStatus::accepted_in_ms));
static_assert(Fields<NameState>(&Replacement::name_state));
static_assert(Fields<std::optional<NameState>>(&WriteCheck::name_state));
static_assert(Fields<std::vector<SnapshotRestore::Omission>>(&SnapshotRestore::omissions));
static_assert(Fields<std::vector<VolumeMount>>(&Volume::mounts));

}  // namespace
