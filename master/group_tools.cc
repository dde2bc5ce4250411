#include "master/group_tools.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/identity/data_dir.h"
#include "common/rpc/master_channel.h"
#include "master/group/follower.h"
#include "master/master.h"
#include "master/member_copy.h"
#include "master/security/authority.h"

namespace picket {
namespace {

constexpr Nanos kToolTimeout = 5s;
constexpr Nanos kToolLook = 100ms;

// The locked directory of a stopped master, and its database.
struct StoppedMaster {
  StoppedMaster(Env& e, GroupOptions o, DataDir d, ClusterSecret s)
      : env(e), options(std::move(o)), dir(std::move(d)), secret(std::move(s)), store(e, {dir.Path(kMetadataDir)}) {}

  Task<Status> WriteGroupFile(const GroupFile& file) {
    group = file;
    return WriteFileAtomic(&env.fs(), dir.Path(kGroupFile), FormatGroupFile(file));
  }

  Env& env;
  const GroupOptions options;
  DataDir dir;
  const ClusterSecret secret;
  MetaStore store;
  std::optional<GroupFile> group;
};

Task<Result<std::unique_ptr<StoppedMaster>>> OpenStopped(Env* env, std::string path, GroupOptions options) {
  auto dir = co_await DataDir::Inspect(env, std::move(path), "master");
  if (!dir) co_return Fail(dir.error());
  auto secret = co_await LoadClusterSecret(&env->fs(), dir->Path(kSecretFile));
  if (!secret) co_return Fail(secret.error());
  auto master = std::make_unique<StoppedMaster>(*env, std::move(options), std::move(*dir), std::move(*secret));
  auto group = co_await ReadGroupFile(&env->fs(), master->dir.path());
  if (!group) co_return Fail(group.error());
  master->group = std::move(*group);
  co_return master;
}

Task<Status> OpenStore(StoppedMaster* m) {
  const auto expected = co_await ReadMetadataMarker(&m->env.fs(), m->dir.path());
  if (!expected) co_return Fail(expected.error());
  if (m->group) PICKET_CO_TRY(co_await InstallMemberCopy(&m->env, m->secret, m->dir.path()));
  PICKET_CO_TRY(co_await m->store.Recover(*expected));
  PICKET_CO_TRY(co_await DataDir::Claim(&m->env, &m->dir));
  PICKET_CO_TRY(co_await m->store.PersistRecovered());
  if (m->store.applied().revision == 0) {  // it has never run, and a log must not be empty
    auto first = m->store.Stand();
    if (!first) co_return Fail(first.error());
    PICKET_CO_TRY(co_await m->store.Follow(std::vector{std::move(first->entry.bytes)}));
  }
  co_return co_await WriteMetadataMarker(&m->env.fs(), m->dir.path());
}

// Waits out the lease like a standby, and writes the head as closed by this directory. The store then has the whole
// journal. With `may_differ`, a journal that is missing or went back is no obstacle.
Task<Status> CloseGroup(StoppedMaster* m, std::string id, bool may_differ) {
  JournalClient journal(m->env, m->options, m->secret, id);
  Follower follower(m->env, journal, m->store);
  const std::string closer = fmt::format("{}", m->dir.identity().created_ns);
  for (std::string first_head;; co_await m->env.Sleep(kToolLook)) {
    Status followed = co_await follower.CatchUp();
    if (!followed && followed.error().code == Code::kCompacted) {
      co_return Fail(std::move(followed).error().WithNextStep("use the member with the highest revision"));
    }
    if (!followed && !(may_differ && followed.error().code == Code::kHistoryLost)) co_return followed;
    if (!follower.view()) co_return Status();
    const JournalView view = follower.view().value_or(JournalView());
    if (view.head.state() == proto::GroupHead::CLOSED) {
      if (view.head.successor() == closer) co_return Status();
      co_return Fail(
          Error(Code::kConflict, fmt::format("group {} has already been ended from another member's directory", id))
              .WithNextStep("use that directory, and remove this one"));
    }
    if (!first_head.empty() && first_head != view.head_row.value) {
      co_return Fail(
          Error(Code::kConflict, fmt::format("the master at {} is active in group {}", view.seat.address(), id))
              .WithNextStep("stop all masters of the group first"));
    }
    first_head = view.head_row.value;
    if (m->env.Now() < view.lease_end()) continue;
    proto::GroupHead closed = view.head;
    closed.set_counter(closed.counter() + 1);
    closed.set_state(proto::GroupHead::CLOSED);
    closed.set_successor(closer);
    KvTxn txn;
    txn.compares = {{journal.HeadKey(), view.head_row.mod_revision}, {journal.HeadKey(), 0, view.head_row.value}};
    txn.puts = {journal.Signed(journal.HeadKey(), closed.SerializeAsString())};
    PICKET_CO_TRY(co_await journal.Txn(std::move(txn), kToolTimeout));  // the next read tells whether it landed
  }
}

Task<bool> UsesTls(Env* env, MasterList masters) {
  for (const Endpoint& at : masters.all()) {
    Channel channel(*env, at, Channel::Peer::kMaster);
    const auto who =
        co_await channel.Call<proto::WhoAmIResponse>(proto::WHO_AM_I, proto::WhoAmIRequest(), kToolTimeout);
    if (who) co_return who->mode() != proto::SecurityState::OFF;
    if (who.error().code == Code::kPermissionDenied) co_return true;
  }
  co_return false;
}

// Enough for the first start, which then finds the real state in the metadata.
Task<Status> SaveMemberSecurity(Env* env, std::string dir, std::vector<pki::Authority> authorities) {
  if (authorities.empty()) co_return Status();
  dir += "/" + std::string(kSecurityDir);
  proto::SecurityState state;
  state.set_mode(proto::SecurityState::REQUIRED);
  SetOnlyAuthority(authorities.front(), &state);
  PICKET_CO_TRY(co_await SaveSecurityState(&env->fs(), dir, std::move(state)));
  co_return co_await WriteFileAtomic(&env->fs(), dir + "/" + std::string(kAuthorityPem),
                                     FormatAuthorities(authorities));
}

// A master closes its connections when it takes over, and may only just have been started, so each is asked again.
Task<Result<proto::GroupStatusResponse>> AskAnyMaster(Env* env, MasterList masters) {
  constexpr int kRounds = 3;
  std::vector<std::string> causes;
  for (int round = 0; round < kRounds; ++round) {
    if (round > 0) co_await env->Sleep(500ms);
    causes.clear();
    for (const Endpoint& at : masters.all()) {
      Channel channel(*env, at, Channel::Peer::kMaster);
      auto status = co_await channel.Call<proto::GroupStatusResponse>(proto::GROUP_STATUS, proto::GroupStatusRequest(),
                                                                      kToolTimeout);
      if (status || status.error().code == Code::kPermissionDenied) co_return status;
      causes.push_back(status.error().message);
    }
  }
  co_return Fail(Error(Code::kUnavailable, fmt::format("no master of a group answers at {}: {}", masters.ToString(),
                                                       fmt::join(causes, "; ")))
                     .WithNextStep("start the group's first member, and give its address"));
}

}  // namespace

Task<Result<std::string>> CreateGroup(Env* env, std::string dir, GroupOptions options, bool anew) {
  auto opened = co_await OpenStopped(env, dir, std::move(options));
  if (!opened) co_return Fail(opened.error());
  StoppedMaster& m = **opened;
  const GroupFile old = m.group.value_or(GroupFile{.pending = true});
  const std::string id = old.pending && m.group ? old.id : ToHex(env->Random());
  if (!old.pending && !anew) {
    JournalClient journal(*env, m.options, m.secret, old.id);
    PICKET_CO_TRY(co_await Follower(*env, journal, m.store).Look());
    co_return fmt::format("{} already belongs to group {}", dir, old.id);
  }
  JournalClient journal(*env, m.options, m.secret, id);
  KvTxn probe;
  probe.reads = {{journal.HeadKey()}};
  PICKET_CO_TRY(co_await journal.Txn(std::move(probe), kToolTimeout));  // before anything is changed
  PICKET_CO_TRY(co_await OpenStore(&m));
  if (!old.pending) PICKET_CO_TRY(co_await CloseGroup(&m, old.id, /*may_differ=*/true));
  PICKET_CO_TRY(co_await m.WriteGroupFile({id, /*pending=*/true}));

  proto::GroupHead head;
  head.set_revision(m.store.applied().revision);
  head.set_crc(m.store.applied().crc);
  head.set_state(proto::GroupHead::RESIGNED);
  KvTxn txn;
  txn.compares = {{journal.HeadKey()}};
  txn.puts = {journal.Signed(journal.HeadKey(), head.SerializeAsString())};
  PICKET_CO_TRY(co_await journal.Txn(std::move(txn), kToolTimeout));
  PICKET_CO_TRY(co_await m.WriteGroupFile({id, /*pending=*/false}));
  co_return fmt::format(
      "{} is the first member of group {}, at revision {}\n"
      "Start the master with `etcd` set, then run 'picket-master group join' for each further member",
      dir, id, head.revision());
}

Task<Result<std::string>> JoinGroup(Env* env, std::string dir, std::string secret_file, MasterList masters,
                                    std::string ca_file) {
  const auto secret = co_await LoadClusterSecret(&env->fs(), secret_file);
  if (!secret) co_return Fail(secret.error());
  Result<std::vector<pki::Authority>> authorities;
  if (!ca_file.empty()) {
    authorities = co_await LoadAuthorities(env, ca_file);
    if (!authorities) co_return Fail(authorities.error());
    PICKET_CO_TRY(ActAsMaster(env, secret->cluster, *authorities));
  } else if (co_await UsesTls(env, masters)) {
    co_return Fail(Error(Code::kPermissionDenied, "the masters at " + masters.ToString() + " use TLS")
                       .WithNextStep("give --ca with a copy of security/authority.pem from one of them"));
  }
  const auto status = co_await AskAnyMaster(env, masters);
  if (!status) co_return Fail(status.error());
  if (status->cluster() != secret->cluster) {
    co_return Fail(Error(Code::kWrongCluster, fmt::format("{} is of cluster {}, the master at {} of another",
                                                          secret_file, secret->cluster, masters.ToString()))
                       .WithNextStep("copy cluster.secret from that master's directory"));
  }
  if (!IsClusterId(status->group())) {
    co_return Fail(Error(Code::kInvalidArgument, fmt::format("the master at {} is not in a group", masters.ToString()))
                       .WithNextStep("stop it, and run 'picket-master group create'"));
  }

  // The identity comes first. A member without metadata counts as damaged, and fetches them itself when it is started.
  std::map<std::string, std::string> files;
  files[std::string(kSecretFile)] = FormatClusterSecret(*secret);
  files[std::string(kMetadataMarker)] = kMetadataMarkerText;
  files[std::string(kGroupFile)] = FormatGroupFile({status->group()});
  std::function<Task<Status>()> fill = [&] { return SaveMemberSecurity(env, dir, *authorities); };
  const Status made =
      co_await InitDataDir(env, dir, "master", secret->cluster, ServerId(), std::move(files), std::move(fill));
  if (!made && made.error().code != Code::kAlreadyExists) co_return Fail(made.error());
  auto opened = co_await OpenStopped(env, dir, {});
  if (!opened) co_return Fail(opened.error());
  StoppedMaster& m = **opened;
  if (m.group.value_or(GroupFile()).id != status->group()) {
    co_return Fail(Error(Code::kAlreadyExists,
                         fmt::format("{} is a master's directory that is not in group {}", dir, status->group()))
                       .WithNextStep("give a new directory, or move this one away"));
  }
  PICKET_CO_TRY(co_await DataDir::Claim(env, &m.dir));
  PICKET_CO_TRY(co_await InstallMemberCopy(env, *secret, m.dir.path()));
  if (!co_await env->fs().Exists(m.dir.Path(kMetadataDir))) {
    proto::MemberCopyRequest request;
    request.set_group(status->group());
    PICKET_CO_TRY(co_await FetchMemberCopy(env, *secret, masters, request, m.dir.path()));
    PICKET_CO_TRY(co_await InstallMemberCopy(env, *secret, m.dir.path()));
  }
  co_return fmt::format("{} is a member of group {}\nStart the master with etcd = \"{}\"", dir, status->group(),
                        fmt::join(status->etcd(), ","));
}

Task<Result<std::string>> DissolveGroup(Env* env, std::string dir, GroupOptions options) {
  auto opened = co_await OpenStopped(env, dir, std::move(options));
  if (!opened) co_return Fail(opened.error());
  StoppedMaster& m = **opened;
  if (!m.group) co_return fmt::format("{} already is a single master's directory", dir);
  const GroupFile group = *m.group;
  PICKET_CO_TRY(co_await OpenStore(&m));
  // A group whose creation was interrupted has never had a member running.
  if (!group.pending) PICKET_CO_TRY(co_await CloseGroup(&m, group.id, /*may_differ=*/false));
  PICKET_CO_TRY(co_await env->fs().Unlink(m.dir.Path(kGroupFile)));
  PICKET_CO_TRY(co_await env->fs().SyncDir(m.dir.path()));
  co_return fmt::format(
      "group {} is dissolved, and {} is a single master's directory at revision {}\n"
      "Remove `etcd` from its configuration and start it. The other members' directories are of no further use",
      group.id, dir, m.store.applied().revision);
}

}  // namespace picket
