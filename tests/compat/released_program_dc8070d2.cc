// A program written against what release dc8070d2 added to the client library. It calls every new function, and must
// keep compiling and passing unchanged. It needs a new cluster of three chunkservers without security, named by
// PICKET_MASTER, and runs in the directory above the master's.
#include <picket/access_keys.h>
#include <picket/client.h>
#include <picket/cluster_status.h>
#include <picket/hadoop.h>
#include <picket/machines.h>
#include <picket/protection.h>
#include <picket/salvage.h>
#include <picket/security.h>

#include <iostream>

#include "tests/compat/released_checks.h"

namespace {

using namespace picket::client;

constexpr uint64_t kMebibyte = uint64_t{1} << 20;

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

template <class T>
T Done(hadoop::Outcome<T> outcome, std::source_location at = std::source_location::current()) {
  Expect(outcome.has_value(), outcome ? "" : outcome.error().message, at);
  if constexpr (!std::is_void_v<T>) return std::move(*outcome);
}

void Locks(Client& client) {
  const auto lock = Ok(client.TakeLock("/lock", {}));
  const auto view = Ok(client.UnderLock(lock->sequencer()));
  Ok(view->WriteFile("/result", "in time"));
  Ok(lock->Release());
  Fails(view->WriteFile("/result", "late", {.overwrite = true}), ErrorKind::kFenced);
  Expect(Ok(view->ReadFile("/result")) == "in time");
}

void Streams(Client& client) {
  const auto writer = Ok(client.Create("/stream", {.chunk_size = 3 * kMebibyte}));
  Ok(writer->Write("content", 7));
  Ok(writer->SyncAndPublishLength());
  const auto reader = Ok(client.Open("/stream"));
  Expect(reader->Poll(60'000));
  std::string read;
  Expect(Ok(reader->ReadPiecesAt(3, 4, [&read](std::string_view piece) { read += piece; })) == 4 && read == "tent");
  Expect(Ok(writer->Close()).chunk_size == 3 * kMebibyte);
}

void Policies(Client& client) {
  Ok(client.Mkdir("/policy/below", true));
  DirectoryDefaults defaults;
  defaults.replication = 2;
  Ok(client.SetPolicy("/policy", defaults, CodingPolicy{.code = "rs-2-1"}));
  const DirectoryPolicy policy = Ok(client.GetPolicy("/policy/below"));
  const DirectoryPolicy::Inherited& replication = policy.defaults.at("replication");
  Expect(replication.value == 2 && replication.source == "/policy" && policy.coding.directory == "/policy");
  Expect(Ok(client.ReportServers()).servers.size() == 3);
}

void Protection(Client& client, const Options& options) {
  Ok(client.WriteFile("/protected/file", "text", {.parents = true}));
  Ok(SetSnapshotSchedule(options, "/protected", SnapshotSchedule{.every_ms = 3'600'000, .keep = 2}));
  Expect(Ok(ListSnapshotSchedules(options, "/")).at(0).path == "/protected");
  Ok(SetSnapshotSchedule(options, "/protected", std::nullopt));
  Ok(client.TakeSnapshot("/protected", "before"));
  Ok(client.SetTimes("/protected/file", 1000));
  Expect(Ok(ExactSnapshotDiff(options, "/protected", "before", "", false)).at(0).path == "file");
  Fails(GetRestoreReport(options), ErrorKind::kNotFound);
}

void Salvage(Client& client, const Options& options) {
  std::string read;
  const auto take = [&read](std::string_view bytes) -> Result<> {
    read += bytes;
    return {};
  };
  Expect(Ok(SalvageFile(options, Ok(client.Stat("/stream")), take)).empty() && read == "content");
  const uint64_t chunk = Ok(client.Chunks("/stream")).at(0).id;
  Expect(!Ok(ChunkNeedsMending(options, chunk)) && !Ok(RecoverDamagedChunk(options, chunk)));
  Ok(MendChunk(options, chunk, Ok(client.Chunks("/result")).at(0).id));  // leaves an intact chunk as it is
  Expect(Ok(client.ReadFile("/stream")) == "content");
  const auto missing = client.ReadFile("/none");
  Expect(!missing && !IsDataLoss(missing.error()));
}

void HadoopFiles(const hadoop::Session& session) {
  const hadoop::CreateSettings settings{.sync_on_close = true,
                                        .may_create = true,
                                        .overwrite = true,
                                        .parents = true,
                                        .mode = 0644,
                                        .unmasked = 0666,
                                        .replication = 3,
                                        .block_size = kMebibyte};
  const std::string block(kMebibyte, 'x');
  for (const char* path : {"/hadoop/file", "/hadoop/part"}) {
    const hadoop::OutputFile file = Done(session.Create(path, settings));
    Ok(file.writer->Write(block.data(), block.size()));
    Expect(!Done(session.IsFileClosed(path)));
    Ok(file.writer->Close());
  }
  Done(session.Concat("/hadoop/file", {"/hadoop/part"}));
  Expect(Done(session.GetBlockLocations("/hadoop/file", 0, 2 * kMebibyte)).at(1).servers.size() == 3);
  Done(session.Truncate("/hadoop/file", 3));
  const hadoop::OutputFile appended = Done(session.Append("/hadoop/file", false));
  Ok(appended.writer->Close());
  Expect(appended.position == 3 && Done(session.RecoverLease("/hadoop/file")));
  const hadoop::InputFile input = Done(session.Open("/hadoop/file"));
  Expect(input.readable_bytes == 3 && input.info.block_size == kMebibyte && Ok(input.reader->Next()) == "xxx");
  Expect(Done(session.GetFileChecksum("/hadoop/file", 3, true)).sum.size() == 4);
}

void HadoopAttributes(const hadoop::Session& session) {
  const std::string_view path = "/hadoop/file";
  Done(session.SetPermission(path, 0640));
  Done(session.SetOwner(path, "ann", "staff"));
  Done(session.SetTimes(path, 1000, 2000));
  Expect(Done(session.SetReplication(path, 2)));
  Done(session.SetStoragePolicy(path, "HOT"));
  Done(session.CheckAccess(path, 4));
  Done(session.ChangeAcl(path, AclChange::kModify, Ok(ParseAcl("user:bob:r--"))));
  const hadoop::AclStatus acl = Done(session.GetAclStatus(path));
  Expect(acl.entries.at(0).name == "bob" && acl.info.has_acl && acl.info.permission == 0640);
  const hadoop::Listing::Entry entry = Done(session.GetListing("/hadoop", "", true)).entries.at(0);
  Expect(entry.name == "file" && entry.blocks.at(0).length == 3 && entry.info.length == 3);
  Expect(entry.info.owner == "ann" && entry.info.group == "staff" && entry.info.replication == 2);
  Expect(entry.info.mtime_ms == 1000 && entry.info.atime_ms == 2000);
  Done(session.SetXattr(path, "user.colour", "blue", true, false));
  Expect(Done(session.GetXattrs(path, {"user.colour"})).at(0).value == "blue");
  Done(session.RemoveXattr(path, "user.colour"));
  Done(session.SetQuota("/hadoop", 100, -1));
  Expect(Done(session.GetQuotaUsage("/hadoop")).name_quota == 100);
  Expect(Done(session.GetContentSummary("/hadoop")).total.length == 3);
  Expect(Done(session.GetServerDefaults("/")).replication == 3 && Done(session.GetCapacity("/")).total_bytes > 0);
}

void HadoopNames(const hadoop::Session& session) {
  Done(session.AllowSnapshot("/hadoop"));
  Expect(Done(session.CreateSnapshot("/hadoop", "monday")) == "/hadoop/.snapshot/monday");
  Done(session.RenameSnapshot("/hadoop", "monday", "tuesday"));
  Done(session.RenameExactly("/hadoop/file", "/hadoop/moved", false));
  const hadoop::DiffEntry renamed = Done(session.GetSnapshotDiffReport("/hadoop", "tuesday", "")).at(1);
  Expect(renamed.label == "R" && renamed.path == "file" && renamed.target == "moved");
  Done(session.DeleteSnapshot("/hadoop", "tuesday"));
  Done(session.DisallowSnapshot("/hadoop"));
  Done(session.MakeDirectories("/hadoop/below", 0755, 0777, false));
  Done(session.CreateSymlink("/hadoop/link", "moved", false));
  Expect(Done(session.Rename("/hadoop/link", "/hadoop/below")));
  Expect(Done(session.GetLinkTarget("/hadoop/below/link")) == "moved");
  Expect(Done(session.Delete("/hadoop", true)) && !Done(session.GetFileInfo("/hadoop")));
}

void Hadoop(Client& client, const Options& options) {
  const hadoop::Session session = Done(hadoop::Session::Connect(
      {.client = options, .local_host = "127.0.0.1", .trash = false, .sequencers = {}, .keep_waiting = [] {
         return true;
       }}));
  HadoopFiles(session);
  HadoopAttributes(session);
  HadoopNames(session);
  const auto missing = client.Stat("/hadoop");
  Fails(missing, ErrorKind::kNotFound);
  Expect(session.ExceptionOf(missing.error(), "/hadoop").class_name == "java.io.FileNotFoundException");
}

void AccessKeys(const Options& options) {
  const IssuedAccessKey key =
      Ok(CreateAccessKey(options, {.user = "", .comment = "backups", .lifetime_ms = 3'600'000}));
  Expect(!key.secret.empty() && key.info.expires_ns > key.info.created_ns);
  Expect(Ok(ListAccessKeys(options, key.info.owner)).at(0).comment == "backups");
  Ok(RemoveAccessKey(options, key.info.id));
  Fails(RemoveAccessKey(options, key.info.id), ErrorKind::kNotFound);
}

}  // namespace

int main() {
  const Options options{.connect_timeout_ms = 30'000, .inherit_locks = true};
  const std::unique_ptr<Client> client = Ok(Client::Connect(options));
  Locks(*client);
  Streams(*client);
  Policies(*client);
  Protection(*client, options);
  Salvage(*client, options);
  Hadoop(*client, options);
  Fails(CreateAccessKey(options), ErrorKind::kUnsupported);
  Ok(EnableSecurity(options, "master/cluster.secret"));
  Ok(RequireSecurity(options, true));
  AccessKeys(options);
  std::cout << "passed\n";
}
