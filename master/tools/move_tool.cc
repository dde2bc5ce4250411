#include "master/tools/move_tool.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "common/obs/log.h"
#include "common/security/machine_join.h"
#include "master/chunks/servers/announce.h"
#include "master/metadata/database/meta_database.h"
#include "master/metadata/store/keys.h"
#include "master/operations/group/etcd_files.h"
#include "master/operations/group/member.h"
#include "master/operations/security/principals.h"
#include "master/tools/stopped_master.h"

namespace picket {
namespace {

constexpr Nanos kMoveCallTimeout = 5s;
constexpr Nanos kMovePatience = 2min;
constexpr size_t kAnnouncedAtOnce = 256;
constexpr size_t kMaxUntoldNamed = 10;

// A missing row leaves `message` empty.
Status ReadStoredRow(const StoppedMaster& m, const std::string& key, google::protobuf::MessageLite* message) {
  PICKET_ASSIGN(row, m.store.database()->Get(key));
  if (!row || message->ParseFromString(*row)) return {};
  return Fail(Code::kCorrupt, "a row in " + m.dir.Path(kMetadataDir) + " does not parse");
}

// The group identifies a master by its address, and remembers those that it has removed.
Status CheckNewAddress(const StoppedMaster& m, const std::string& from, const std::string& to) {
  proto::GroupMembership membership;
  proto::SecurityState state;
  PICKET_TRY(ReadStoredRow(m, Member::MembershipKey(), &membership));
  PICKET_TRY(ReadStoredRow(m, Principals::StateKey(), &state));
  if (membership.group() != m.group->id) membership.Clear();
  std::set<std::string> masters(state.masters().begin(), state.masters().end());
  for (const auto& master : membership.masters()) {
    masters.insert(master.address());
    if (!master.removed() || (master.address() != to && master.address() != from)) continue;
    return Fail(Error(Code::kConflict, "the group has removed the master at " + master.address())
                    .WithNextStep("only an invitation admits that address again: join with 'picket cluster join'"));
  }
  // Without `from`, the move has been recorded already.
  if (from == to || !masters.contains(to) || !masters.contains(from)) return {};
  return Fail(Error(Code::kConflict, "the group has another master at " + to).WithNextStep("choose another address"));
}

Task<Status> MoveEtcdFiles(Env* env, MasterMove move, std::vector<Endpoint> endpoints) {
  const EtcdFiles files(move.dir);
  PICKET_CO_ASSIGN(settings, co_await ReadEtcdSettings(env, files));
  settings.listen_host = move.etcd_listen.empty() ? move.to.host : move.etcd_listen;
  if (!pki::IsIpAddress(settings.listen_host) && settings.listen_host != "localhost") {
    co_return Fail(Error(Code::kInvalidArgument, "etcd cannot listen on the name " + settings.listen_host)
                       .WithNextStep("give an IP address of this machine in --etcd-listen"));
  }
  std::erase(endpoints, settings.client);
  settings.name = move.to.ToString();
  settings.client.host = settings.peer.host = move.to.host;
  co_return co_await SaveEtcdMember(env, files, std::move(endpoints), std::move(settings));
}

// The member publishes its new name and client URL by itself, once it has reached a leader.
Task<Status> TryToSetPeerUrl(EtcdAdmin* admin, Endpoint at, MasterMove move, std::string peer_url) {
  PICKET_CO_ASSIGN(members, co_await admin->List(at, kMoveCallTimeout));
  auto own = std::ranges::find(members, move.to.ToString(), &EtcdMember::name);
  if (own == members.end()) own = std::ranges::find(members, move.from.ToString(), &EtcdMember::name);
  if (own == members.end()) co_return Fail(Code::kUnavailable, "it lists no member of " + move.from.ToString());
  if (own->peer_url == peer_url) co_return Status();
  co_return co_await admin->SetPeerUrl(at, own->id, std::move(peer_url));
}

Task<Status> SetEtcdPeerUrl(StoppedMaster* m, MasterMove move) {
  const EtcdFiles files(move.dir);
  PICKET_CO_ASSIGN(settings, co_await ReadEtcdSettings(&m->env, files));
  if (settings.name != move.to.ToString()) {
    co_return Fail(Error(Code::kInvalidArgument, files.environment + " is for the master at " + settings.name)
                       .WithNextStep("stop etcd, run this command with --prepare, and start etcd"));
  }
  const std::unique_ptr<EtcdAdmin> admin = m->options.etcd_admin(m->env);
  for (const Mono end = m->env.Now() + kMovePatience;; co_await m->env.Sleep(500ms)) {
    std::string causes;
    for (const Endpoint& at : m->options.etcd) {
      const Status done = co_await TryToSetPeerUrl(admin.get(), at, move, EtcdUrl(settings.peer));
      if (done) co_return done;
      causes += fmt::format("; {}: {}", at.ToString(), done.error().message);
    }
    const std::string text = "etcd has not accepted the member's new address" + causes;
    if (m->env.Now() >= end) {
      co_return Fail(Error(Code::kUnavailable, text).WithNextStep("start most of etcd's members, and try again"));
    }
    PICKET_LOG(m->env, kWarning, "waiting: {}", text);
  }
}

Task<Status> LeaveForwardingRow(StoppedMaster* m, MasterMove move) {
  JournalClient journal(m->env, m->options, m->secret, m->group->id);
  proto::GroupMember row;
  row.set_moved_to(move.to.ToString());
  KvTxn txn;
  txn.puts = {journal.Signed(journal.MemberKey(move.from.ToString()), row.SerializeAsString())};
  PICKET_CO_TRY(co_await journal.Txn(std::move(txn), kMovePatience));
  co_return Status();
}

// Without those on the master's own machine, which move with it.
Result<std::vector<Endpoint>> RecordedChunkservers(const StoppedMaster& m, const std::string& own_host) {
  std::set<Endpoint> found;
  MetaDatabase::Cursor cursor = m.store.database()->Read();
  for (cursor.Seek(keys::kKnownServers); cursor.valid() && cursor.key().starts_with(keys::kKnownServers);
       cursor.Next()) {
    proto::ServerReport row;
    if (!row.ParseFromString(std::string(cursor.value())) || row.hop().host() == own_host) continue;
    found.emplace(row.hop().host(), static_cast<uint16_t>(row.hop().port()));
  }
  PICKET_TRY(cursor.status());
  return std::vector(found.begin(), found.end());
}

// Returns a line for the operator if it fails.
Task<std::string> AnnounceTo(StoppedMaster* m, Endpoint server, Endpoint master) {
  const Status reply = co_await AnnounceMaster(&m->env, &m->secret, server, master);
  if (reply) co_return "";
  co_return fmt::format("\nchunkserver {} was not told: {}", server.ToString(), reply.error().message);
}

Task<Result<std::string>> AnnounceMove(StoppedMaster* m, MasterMove move) {
  PICKET_CO_ASSIGN(servers, RecordedChunkservers(*m, move.from.host));
  const auto authorities =
      co_await LoadAuthorities(&m->env, m->dir.Path(kSecurityDir) + "/" + std::string(kAuthorityPem));
  if (!authorities && authorities.error().code != Code::kNotFound) co_return Fail(authorities.error());
  if (authorities) PICKET_CO_TRY(ActAsMaster(&m->env, m->secret.cluster, *authorities));
  std::string lines;
  size_t untold = 0;
  for (size_t next = 0; next < servers.size();) {
    std::vector<Task<std::string>> calls;
    while (next < servers.size() && calls.size() < kAnnouncedAtOnce) {
      calls.push_back(AnnounceTo(m, servers[next++], move.to));
    }
    const auto answers = co_await WhenAll(&m->env, std::move(calls));
    for (const std::string& line : answers) {
      if (!line.empty() && untold++ < kMaxUntoldNamed) lines += line;
    }
  }
  if (untold > kMaxUntoldNamed) lines += fmt::format("\n{} more chunkservers were not told", untold - kMaxUntoldNamed);
  co_return lines;
}

Task<Result<std::unique_ptr<StoppedMaster>>> OpenForMove(Env* env, MasterMove move, GroupOptions options) {
  PICKET_CO_TRY(CheckMachineHost(move.to.host));
  if (move.to.port == 0) co_return Fail(Code::kInvalidArgument, "--address needs the master's port");
  auto opened = co_await OpenStopped(env, std::move(move.dir), std::move(options));
  if (opened) PICKET_CO_TRY(co_await OpenStore(opened->get()));
  co_return opened;
}

}  // namespace

Task<Result<std::string>> PrepareMove(Env* env, MasterMove move, GroupOptions options) {
  PICKET_CO_ASSIGN(opened, co_await OpenForMove(env, move, std::move(options)));
  const StoppedMaster& m = *opened;
  if (m.group) PICKET_CO_TRY(CheckNewAddress(m, move.from.ToString(), move.to.ToString()));
  if (m.options.etcd_managed) PICKET_CO_TRY(co_await MoveEtcdFiles(env, move, m.options.etcd));
  co_return fmt::format("{} can move to {}\n{} this command without --prepare", move.dir, move.to.ToString(),
                        m.options.etcd_managed ? "Start its etcd member, then run" : "Run");
}

Task<Result<std::string>> FinishMove(Env* env, MasterMove move, GroupOptions options) {
  PICKET_CO_ASSIGN(opened, co_await OpenForMove(env, move, std::move(options)));
  StoppedMaster* const m = opened.get();
  if (m->options.etcd_managed) PICKET_CO_TRY(co_await SetEtcdPeerUrl(m, move));
  if (m->group && move.from != move.to) PICKET_CO_TRY(co_await LeaveForwardingRow(m, move));
  PICKET_CO_ASSIGN(untold, co_await AnnounceMove(m, move));
  co_return fmt::format("{} has moved: put {} into its configuration, and start the master{}", move.dir,
                        move.to.ToString(), untold);
}

}  // namespace picket
