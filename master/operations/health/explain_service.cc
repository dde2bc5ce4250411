#include "master/operations/health/explain_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/shell_word.h"
#include "common/base/volume_paths.h"
#include "master/chunks/servers/named_server.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/guard_check.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/operations/health/explanation.h"
#include "master/operations/health/snapshot_finder.h"
#include "master/writing/files/describe_holder.h"
#include "master/writing/files/lock_marks.h"
#include "master/writing/guards/guard_listing.h"
#include "proto/repair.pb.h"

namespace picket {
namespace {

using proto::Health;

std::string_view StateOf(const ChunkFinding& finding) {
  return finding.misplaced() ? "misplaced" : HealthName(finding.state);
}

std::string DescribeSurvival(const Margin& margin) {
  return fmt::format("servers: {}, hosts: {}, racks: {} may be lost", margin[kServerLevel], margin[kHostLevel],
                     margin[kRackLevel]);
}

// The guard that covers the path, or one that pins it.
Status ExplainGuard(const Namespace& names, const SessionTable& sessions, const proto::ExplainRequest& request,
                    proto::ExplainResponse* page) {
  if (names.guards().empty() || !request.subject().starts_with('/')) return {};
  const auto at = names.Resolve(&request.caller(), request.subject(), Purpose::kExempt);
  if (!at) return at.error().detail == ErrorDetail::kInSnapshot ? Status() : Fail(at.error());
  if (const Status free = CheckNotPinned(names, request.caller(), *at); !free) page->add_reasons(free.error().message);
  if (!at->guard) return {};
  const auto guard = GuardListing(names, sessions, request.caller()).Describe(at->guard, at->path);
  if (!guard) return Fail(guard.error());
  const std::string held = guard->holder().empty() ? "held" : "held by " + guard->holder();
  AddFact(page, "guard",
          fmt::format("{}, with the lock {} ({})", guard->path(), guard->lock(), guard->held() ? held : "not held"));
  if (guard->arming()) page->add_reasons("its guard is being armed, so earlier writers may remain");
  const std::string command = names.guards().VolumeOf(at->guard) != nullptr
                                  ? "picket volume run " + ShellWord(NameOfVolume(names, at->guard))
                                  : "picket lock " + ShellWord(guard->lock());
  AddStep(page, command + " -- COMMAND", "runs a command that may change it");
  return {};
}

Status ExplainMark(const Namespace& names, const Path& path, proto::ExplainResponse* page) {
  const auto mark = LockMarks(names).Find(path);
  if (!mark) return Fail(mark.error());
  if (!*mark) return {};
  page->add_reasons("its lock follows an outside leader, so flock and locks without a token are refused");
  AddStep(page, fmt::format("picket lock --token N {} -- COMMAND", ShellWord(path.ToString())), "takes the lock");
  return {};
}

// How to change a file that a guard covers, where a plain command is refused.
struct GuardedFile {
  std::string volume;  // its name, if the guard is a volume's
  std::string prefix;  // runs a command as the holder
};

std::optional<GuardedFile> FindGuardOf(const Namespace& names, const std::string& path) {
  if (names.guards().empty() || path.empty()) return std::nullopt;
  const auto at = names.Resolve(nullptr, path, Purpose::kExempt);
  if (!at || !at->guard) return std::nullopt;
  if (names.guards().VolumeOf(at->guard) != nullptr) {
    const std::string name = NameOfVolume(names, at->guard);
    return GuardedFile{.volume = name, .prefix = "picket volume run " + ShellWord(name)};
  }
  const auto lock = names.PathOf(names.guards().all().at(at->guard).lock).value_or(std::nullopt);
  if (!lock) return std::nullopt;
  return GuardedFile{.volume = "", .prefix = "picket lock " + ShellWord(lock->Absolute())};
}

// Under a guard only the holder may recover a file, and whoever becomes the holder has recovered the last one's files.
std::string CommandThatRecovers(const Namespace& names, const std::string& path) {
  const auto guarded = FindGuardOf(names, path);
  return guarded ? guarded->prefix + " -- true" : "picket lease recover " + ShellWord(path);
}

// Whoever could not create a path wants to know why.
void ExplainMissingUnderGuard(const Namespace& names, const proto::ExplainRequest& request, Error* error) {
  if (error->code != Code::kNotFound || !request.subject().starts_with('/')) return;
  const auto at = names.Resolve(&request.caller(), request.subject(), Purpose::kExempt);
  if (!at || !at->guard) return;
  const GuardPaths paths = PathsOfGuard(names, request.caller(), at->guard, at->path);
  error->next_step = fmt::format("{}, so only its holder can create this: picket lock {} -- COMMAND", paths.Describe(),
                                 ShellWord(paths.lock));
}

}  // namespace

void ExplainService::Register(RpcServer* server) {
  server->Handle<proto::EXPLAIN>([this](auto request, Mono deadline) { return Serve(std::move(request), deadline); });
}

Task<Result<proto::ExplainResponse>> ExplainService::Serve(proto::ExplainRequest request, Mono deadline) {
  const auto at = CheckAccess(names_, request);
  if (!at) co_return Fail(at.error());
  PICKET_CO_TRY(co_await health_.unadopted().Refresh());
  auto explain = request.subject().starts_with('/') ? ExplainPath(*at, request.caller(), deadline)
                                                    : Explain(request.subject(), request.caller(), deadline);
  auto page = co_await std::move(explain);
  if (!page) ExplainMissingUnderGuard(names_, request, &page.error());
  if (page) {
    PICKET_CO_TRY(ExplainGuard(names_, sessions_, request, &*page));
    if (request.subject().starts_with('/')) PICKET_CO_TRY(ExplainMark(names_, at->path, &*page));
    page->set_revision(store_.revision());
    if (safe_mode_.mode() != proto::SafeModeResponse::OFF) {
      page->add_reasons(safe_mode_.Describe() + "; no replicas are copied or deleted");
      AddStep(&*page, "picket admin safemode get", "shows what safe mode is waiting for");
    }
  }
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return page;
}

Task<Result<proto::ExplainResponse>> ExplainService::Explain(std::string subject, proto::Caller caller, Mono deadline) {
  if (uint64_t id = 0; subject.size() == 16 && FromHex(subject, &id)) {
    auto record = chunks_.Get(ChunkId(id));
    if (!record) co_return Fail(record.error());
    if (*record && IsFragment(**record)) co_return co_await ExplainFragment(ChunkId(id), **record, caller, deadline);
    if (*record || !locations_.Of(ChunkId(id)).empty()) {
      PICKET_CO_TRY(CheckChunkReadable(names_, caller, ChunkId(id), InodeId(*record ? (*record)->inode() : 0)));
    }
    if (*record && (*record)->inode() == kKeptInode.value) {
      auto path = co_await SnapshotFinder(env_, store_, names_).Find(ChunkId(id), deadline);
      if (!path) co_return Fail(path.error());
      co_return ExplainChunk(ChunkId(id), **record, *path, caller);
    }
    if (*record) co_return ExplainChunk(ChunkId(id), **record, PathOf(**record), caller);
    if (!locations_.Of(ChunkId(id)).empty()) co_return ExplainChunk(ChunkId(id), record::Chunk(), "", caller);
  }
  if (const ServerId server = FindKnown(servers_, known_, subject)) co_return co_await ExplainServer(server, deadline);
  co_return Fail(
      Error(Code::kNotFound,
            fmt::format("{} is not an absolute path, a known chunk ID or a known chunkserver", Quoted(subject)))
          .WithNextStep("list servers with 'picket admin report' and chunks with 'picket chunk show PATH'"));
}

Task<Result<proto::ExplainResponse>> ExplainService::ExplainFragment(ChunkId id, record::Chunk fragment,
                                                                     proto::Caller caller, Mono deadline) {
  const std::string chunk = ToString(ChunkId(fragment.fragment_of()));
  const size_t readable = view_.RedundancyOf(id, fragment).readable;
  auto page = co_await Explain(chunk, std::move(caller), deadline);
  if (!page) co_return page;
  page->set_state(fmt::format("{}; number {} of chunk {}, which is {}", readable > 0 ? "available" : "not available",
                              fragment.index(), chunk, page->state()));
  page->set_kind("fragment");
  page->set_name(ToString(id));
  co_return page;
}

Task<Result<proto::ExplainResponse>> ExplainService::ExplainPath(Resolved at, proto::Caller caller, Mono deadline) {
  Path path = at.path;
  const bool is_file = at.target && at.target->is_file();
  if (!is_file) PICKET_CO_TRY(CheckChangeable(path));
  auto entry = TargetOf(std::move(at));
  if (!entry) co_return Fail(entry.error());
  if (entry->is_file()) co_return co_await ExplainFile(std::move(path), std::move(*entry), caller, deadline);
  Page page;
  page.set_kind("directory");
  page.set_name(path.ToString());
  PICKET_CO_TRY(CheckListing(names_, caller, *entry));
  auto empty = names_.IsEmpty(entry->id);
  if (!empty) co_return Fail(empty.error());
  page.set_state(*empty ? "empty" : "not empty");
  const record::Inode& inode = entry->inode;
  const std::string owner = inode.owner().empty() ? "none" : inode.owner() + ":" + inode.group();
  AddFact(&page, "owner", fmt::format("{}, mode {:04o}", owner, inode.mode()));
  PICKET_CO_TRY(AddPolicy(*entry, caller, &page));
  if (!*empty)
    AddStep(&page, fmt::format("picket fsck {}", ShellWord(path.ToString())), "checks the health of its files");
  co_return page;
}

void ExplainService::AddSession(const Path& path, const SessionTable::Session& session, Page* page) const {
  proto::LeaseInfo lease;
  const bool recovers = recoverer_.Describe(session.inode, &lease);
  if (!recovers && !session.recovering) {
    const int64_t idle_s = (env_.Now() - session.renewed()) / 1s;
    page->add_reasons(fmt::format("{} by {} (client {}, generation {}), which renewed its lease {} s ago",
                                  session.lock ? "locked" : "open for writing", DescribeHolder(session),
                                  ToString(session.holder()), session.generation.ToString(), idle_s));
    if (sessions_.PastSoftLimit(session)) {
      AddStep(page, CommandThatRecovers(names_, path.ToString()), "revokes the expired lease and closes the file");
    }
    return;
  }
  page->add_reasons(fmt::format("lease recovery is in progress ({}) and the writer is fenced; cause: {}",
                                lease.phase().empty() ? "about to begin" : lease.phase(),
                                lease.reason().empty() ? session.reason : lease.reason()));
  if (!lease.waiting_for().empty()) page->add_reasons("lease recovery waits for " + lease.waiting_for());
  AddStep(page, fmt::format("picket lease show {}", ShellWord(path.ToString())),
          "shows the recovery state of each replica");
  if (recoverer_.LacksReplicas(session.inode, ChunkId(lease.open_chunk()))) {
    AddStep(page, fmt::format("picket chunk mend {}", ShellWord(path.ToString())),
            "closes the file with what is left of that chunk, which may be nothing");
  }
}

Task<Result<proto::ExplainResponse>> ExplainService::ExplainFile(Path path, Entry entry, proto::Caller caller,
                                                                 Mono deadline) {
  Page page;
  page.set_kind("file");
  page.set_name(path.ToString());
  Health::State worst = Health::HEALTHY;
  const bool in_snapshot = entry.as_of != kNow;
  if (const auto session = sessions_.Find(entry.id); session && !in_snapshot) {
    worst = Health::BEING_WRITTEN;
    AddSession(path, *session, &page);
  }
  uint64_t index = 0, chunks = 0, bad = 0, pending = 0, pending_shared = 0, kept_higher = 0;
  FileCoding file_coding;
  Margin margin{};
  for (;;) {
    auto rows = chunks_.OfFile(entry.id, index, kStep, entry.as_of);
    if (!rows) co_return Fail(rows.error());
    const ServersNow servers = health_.Servers();
    CodingView coding = health_.Coding();
    for (ChunkRow& row : *rows) {
      ++chunks;
      if (!in_snapshot) PICKET_CO_TRY(file_coding.Add(coding, row));
      const auto wanted =
          in_snapshot ? row.record.replication() : chunks_.WantedReplication(row, entry.inode.replication());
      if (!wanted) co_return Fail(wanted.error());
      if (!in_snapshot && *wanted > entry.inode.replication() && !row.record.has_coding()) ++kept_higher;
      if (row.record.replication() != *wanted && !row.record.has_coding()) {
        ++pending;
        if (chunks_.References(row.id).value_or(0) > 1) ++pending_shared;
        row.record.set_replication(*wanted);
      }
      const ChunkFinding finding = health_.Judge(row, servers);
      worst = std::max(worst, finding.state);
      for (size_t i = 0; i < margin.size(); ++i) {
        margin[i] = chunks == 1 ? finding.margin[i] : std::min(margin[i], finding.margin[i]);
      }
      if ((finding.state < Health::UNDER_GOAL && !finding.misplaced()) || ++bad > kMaxReasons) continue;
      page.add_reasons(fmt::format("chunk {} (number {}) is {}: {}", ToString(row.id), row.record.index(),
                                   StateOf(finding), health_.Reason(row, finding)));
      if (bad == 1) {
        AddReplicas(row, &page);
        AddSteps(row, finding, path.ToString(), &page);
      }
    }
    if (rows->size() < kStep) break;
    index = rows->back().record.index() + 1;
    if (env_.Now() >= deadline) {
      co_return Fail(
          Code::kDeadlineExceeded,
          fmt::format("timed out while checking {}; use 'picket fsck' for a file this large", path.Quoted()));
    }
    co_await env_.Sleep(Nanos(0));
  }
  page.set_state(bad == 0 ? std::string(HealthName(worst))
                          : fmt::format("{}: {} of {} chunk{} {} unhealthy",
                                        worst < Health::UNDER_GOAL ? "misplaced" : HealthName(worst), bad, chunks,
                                        chunks == 1 ? "" : "s", bad == 1 ? "is" : "are"));
  AddFact(&page, "length",
          fmt::format("{} byte{} in {} chunk{}", entry.inode.length(), entry.inode.length() == 1 ? "" : "s", chunks,
                      chunks == 1 ? "" : "s"));
  AddFact(&page, "goal",
          fmt::format("{} replica{}", entry.inode.replication(), entry.inode.replication() == 1 ? "" : "s"));
  if (chunks > 0 && worst <= Health::UNDER_GOAL) AddFact(&page, "margin", DescribeSurvival(margin));
  AddFact(&page, "generation", Generation(entry.inode.generation()).ToString());
  if (bad > kMaxReasons) page.add_reasons(fmt::format("and {} more chunks", bad - kMaxReasons));
  if (in_snapshot) co_return page;
  PICKET_CO_TRY(AddPolicy(entry, caller, &page));
  file_coding.AddTo(path, &page);
  if (kept_higher > 0) {
    page.add_reasons(fmt::format("snapshots keep a higher replication factor for {} of its chunks", kept_higher));
    AddStep(&page, "picket snapshot ls", "lists the snapshots");
  }
  if (pending > 0) {
    page.add_reasons(fmt::format("its replication factor of {} has not reached {} of its chunks yet",
                                 entry.inode.replication(), pending));
  }
  if (pending_shared > 0) {
    page.add_reasons(fmt::format(
        "{} of them are shared with copies, which may be in the trash or in a snapshot. Unless all copies get this "
        "factor or are deleted, the file needs chunks of its own, which takes live replicas and free space",
        pending_shared));
    AddStep(&page, "picket admin report", "shows which servers are down or full");
  }
  co_return page;
}

std::string ExplainService::PathOf(const record::Chunk& record) const {
  if (record.inode() == 0) return "";
  auto path = names_.PathOf(InodeId(record.inode()));
  return path && *path ? (*path)->ToString() : std::string();
}

void ExplainService::AddReplicas(const ChunkRow& chunk, Page* page) const {
  proto::ChunkLocation location = view_.Describe(chunk, true);
  auto& replicas = *location.mutable_replicas();
  const auto rank = [](const proto::ReplicaLocation* replica) {
    return std::tuple(replica->fragment() == 0, replica->fragment_index(), replica->hop().server());
  };
  if (location.has_coding()) {
    std::sort(replicas.pointer_begin(), replicas.pointer_end(),
              [&rank](const auto* a, const auto* b) { return rank(a) < rank(b); });
  }
  for (const proto::ReplicaLocation& replica : replicas) {
    const ServerId id(replica.hop().server());
    const Server* server = servers_.Find(id);
    const bool is_fragment = replica.fragment() != 0;
    const record::Chunk record =
        is_fragment ? FragmentRecord(chunk.id, chunk.record, replica.fragment_index()) : chunk.record;
    const ChunkId stored_as = is_fragment ? ChunkId(replica.fragment()) : chunk.id;
    const std::optional<Replica> known = locations_.Find(stored_as, id);
    ReplicaStanding standing;
    standing.registered = server != nullptr;
    standing.worth = !known ? Worth::kUnclean : view_.Judge(stored_as, &record, *known);
    if (!known && replica.readable()) standing.worth = Worth::kMember;  // granted, and not reported yet
    standing.state = replica.state();
    standing.version = is_fragment && known ? known->version : Version(replica.version());
    standing.length = is_fragment && known ? known->length : replica.length();
    standing.server = servers_.LivenessOf(id);
    if (server != nullptr) standing.silent_s = (env_.Now() - server->heard) / 1s;
    auto* out = page->add_replicas();
    out->set_server(id.value);
    if (server != nullptr) out->set_address(server->endpoint.ToString());
    out->set_state(standing.server == Liveness::kLive ? proto::ReplicaState_Name(replica.state())
                                                      : std::string(LivenessName(standing.server)));
    out->set_version(standing.version.value);
    out->set_length(standing.length);
    out->set_counts(replica.readable());
    const std::string what = is_fragment ? fmt::format("fragment {}: ", replica.fragment_index()) : "";
    out->set_reason(what + WhyReplica(record, standing));
  }
}

void ExplainService::AddSteps(const ChunkRow& chunk, const ChunkFinding& finding, const std::string& path,
                              Page* page) const {
  for (size_t i = 0; i < finding.may_have.size() && i < HealthView::kNamed; ++i) {
    AddStep(page, fmt::format("picket explain {}", ToString(finding.may_have[i])),
            "shows the state of a server that may hold a replica; start that server if it is down");
  }
  if (finding.misplaced()) AddStep(page, "picket admin report", "shows the hosts and racks, and their free space");
  switch (finding.state) {
    case Health::UNDER_GOAL:
      if (chunk.record.sealed())
        AddStep(page, "picket admin repair status", "shows running and blocked re-replication");
      break;
    case Health::STUCK:
      // Its recovery has begun and waits for 'picket chunk mend', which AddSession names.
      if (recoverer_.LacksReplicas(InodeId(chunk.record.inode()), chunk.id)) break;
      if (!path.empty()) AddStep(page, CommandThatRecovers(names_, path), "recovers the last chunk and closes the file");
      break;
    case Health::MISSING:
    case Health::LOST:
      if (finding.awaits_adoption())
        AddStep(page, "picket admin adopt --dry-run",
                "previews adopting the replicas that are newer than the master's metadata");
      AddStep(page, fmt::format("picket fsck {}", path.empty() ? "/" : ShellWord(path)),
              "also searches the quarantine for a replica");
      if (!path.empty() && view_.HasOnlyDamagedMembers(chunk)) {
        AddStep(page, fmt::format("picket chunk mend {}", ShellWord(path)),
                "closes the file with what its damaged replicas have, so that their intact blocks are combined");
      }
      if (!path.empty() && finding.state == Health::LOST) {
        AddStep(page, fmt::format("picket chunk mend {} LOCAL_FILE", ShellWord(path)),
                "restores the lost chunks from a good copy of the file");
        AddStep(page, fmt::format("picket get --salvage {} LOCAL_FILE", ShellWord(path)),
                "saves what is left, with zeros for what is lost");
      }
      if (const auto parsed = Path::ParseUnlimited(path);
          parsed && !parsed->IsInSnapshot() && chunk.record.inode() != kKeptInode.value &&
          finding.may_have.size() <= HealthView::kNamed &&
          !finding.awaits_adoption() && (finding.state == Health::LOST || !finding.may_have.empty())) {
        // Fsck gives up no open chunk.
        if (!chunk.record.sealed()) {
          for (const ServerId server : finding.offline) {
            AddStep(page, "picket server decommission " + ToString(server),
                    "if it never returns; 'picket chunk mend' can then close the file without its replica");
          }
          break;
        }
        const auto guarded = FindGuardOf(names_, path);
        if (guarded && !guarded->volume.empty()) {
          const std::string inside = "DIRECTORY" + path.substr(VolumeDataPath(guarded->volume).size());
          AddStep(page, fmt::format("{} --at DIRECTORY -- rm {}", guarded->prefix, ShellWord(inside)),
                  "deletes the file for good; its holder can also overwrite the lost blocks, or replace the file");
          break;
        }
        const std::string as_holder = guarded ? guarded->prefix + " -- " : "";
        std::string gone;
        for (const ServerId server : finding.may_have) gone += " --gone " + ToString(server);
        AddStep(page, fmt::format("{}picket fsck {} --delete-corrupt --dry-run{}", as_holder, ShellWord(path), gone),
                gone.empty() ? "previews deleting the corrupt file"
                             : "previews deleting the file, assuming that those servers never return");
      }
      break;
    case Health::CONTRADICTORY:
      if (!path.empty())
        AddStep(page, fmt::format("picket chunk show {}", ShellWord(path)),
                "lists the version and length of each replica");
      break;
    default:
      break;
  }
}

Result<proto::ExplainResponse> ExplainService::ExplainChunk(ChunkId id, const record::Chunk& record, std::string path,
                                                            const proto::Caller& caller) const {
  const std::string shown = VisiblePath(names_, caller, path);
  if (shown != path) path.clear();  // no step names it
  Page page;
  page.set_kind("chunk");
  page.set_name(ToString(id));
  const ChunkRow row{id, record};
  if (record.inode() == 0) {
    const bool known = record.minted() != 0;
    page.set_state(known ? "garbage" : "unknown");
    page.add_reasons(known ? "its file was permanently deleted; its replicas are pending deletion"
                           : "chunkservers report replicas of it, but the master has no record of it");
    if (known) {
      AddReplicas(row, &page);
    } else {
      AddStep(&page, fmt::format("picket admin adopt --dry-run --chunk {}", ToString(id)),
              "shows whether it is newer than the master's metadata, as after a restore");
    }
    return page;
  }
  const bool kept = record.inode() == kKeptInode.value;
  const ChunkFinding finding = health_.Judge(row, health_.Servers());
  page.set_state(fmt::format("{}, {}", record.sealed() ? "sealed" : "open", StateOf(finding)));
  const uint64_t references = chunks_.References(id).value_or(0);
  // A coded chunk counts the reference of its only file too.
  if (references > (finding.coded() ? 1 : 0))
    AddFact(&page, "shared", fmt::format("by copies; references from files and snapshots: {}", references));
  AddFact(&page, "file",
          kept && references > 0 && shown.empty() ? "none; only copies of the original file use it"
          : kept          ? fmt::format("none; only snapshots use it{}", shown.empty() ? "" : ", at " + shown)
          : shown.empty() ? "a deleted file or an unfinished overwrite"
                          : fmt::format("{}, chunk number {}", shown, record.index()));
  AddFact(&page, "version",
          fmt::format("{}, highest allocated {}", Version(record.current()).ToString(),
                      Version(record.minted()).ToString()));
  if (!finding.coded()) {
    AddFact(&page, "replicas", fmt::format("{} valid, replication factor {}", finding.readable, record.replication()));
  }
  if (!finding.unreadable()) AddFact(&page, "margin", DescribeSurvival(finding.margin));
  if (const std::string reason = health_.Reason(row, finding); !reason.empty()) page.add_reasons(reason);
  PICKET_TRY(AddChunkCoding(row, finding, &page));
  if (const auto lease = leases_.Find(id); lease && !record.sealed()) {
    page.add_reasons(fmt::format("{} is its primary for another {} s", health_.NameOf(lease->primary),
                                 (lease->end - env_.Now()) / 1s));
  }
  if (record.minted() != record.current()) {
    page.add_reasons(
        "a newer version is allocated but not committed: a pipeline setup or lease recovery is in progress or has "
        "failed");
  }
  const auto session = sessions_.Find(InodeId(record.inode()));
  if (session && session->HasOpen(id)) {
    if (auto parsed = Path::ParseUnlimited(path); parsed && !path.empty()) AddSession(*parsed, *session, &page);
  }
  AddReplicas(row, &page);
  AddSteps(row, finding, path, &page);
  return page;
}

}  // namespace picket
