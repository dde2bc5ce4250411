#include "master/tools/group_tools.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/mutation.h"
#include "common/identity/cluster_secret.h"
#include "common/identity/data_dir.h"
#include "common/rpc/master_channel.h"
#include "master/metadata/database/meta_database.h"
#include "master/metadata/store/metadata_marker.h"
#include "master/metadata/store/timeline.h"
#include "master/operations/group/cluster_groups.h"
#include "master/operations/group/group_file.h"
#include "master/operations/security/authority.h"
#include "master/operations/security/principals.h"
#include "master/options/master_options.h"
#include "master/tools/member_copy.h"
#include "master/tools/stopped_master.h"

namespace picket {
namespace {

constexpr Nanos kToolTimeout = 5s;

// The first member of a group has no other master from which to fetch the CA's key.
Task<Status> CheckAuthorityKey(StoppedMaster* m) {
  SecurityView view;
  CertificateAuthority authority(m->env, view, {m->dir.Path(kSecurityDir), m->secret.cluster, Endpoint()});
  PICKET_CO_TRY(co_await authority.Open());
  proto::SecurityState state = authority.saved_state();
  // After `init` or `new-ca`, the saved state replaces that of the metadata.
  if (!co_await m->env.fs().Exists(authority.Path(kBootstrapFile))) {
    PICKET_CO_ASSIGN(row, m->store.database()->Get(Principals::StateKey()));
    if (row && !state.ParseFromString(*row)) {
      co_return Fail(Code::kCorrupt, "the security state in " + m->dir.Path(kMetadataDir) + " does not parse");
    }
  }
  co_return authority.CheckKeys(state);
}

// The changes that a command would give up (I233).
struct Losses {
  // Refuses, unless the operator has accepted losses.
  Status Add(Code code, const std::string& what, std::string_view alternative) {
    report += "\nAccepted loss: " + what;
    if (accepted || PICKET_MUTANT(accept_loss)) return {};
    return Fail(Error(code, what)
                    .WithNextStep(
                        fmt::format("{}; to give up those changes, run this command with --accept-loss", alternative)));
  }
  std::string Describe() const {
    if (report.empty()) return {};
    return report + "\nIf the master then reports HISTORY_LOST, see 'picket admin adopt --dry-run'";
  }

  bool accepted = false;
  std::string report = {};
};

// Applies the rest of the surveyed group's journal. With `may_differ`, one that is missing or went back is no loss.
Task<Status> ApplyJournal(StoppedMaster* m, const ClusterGroups* groups, std::string id, bool may_differ,
                          Losses* losses) {
  const JournalView* const view = groups->Find(id);
  if (view != nullptr && view->head.state() == proto::GroupHead::CLOSED && view->head.successor() != m->closer()) {
    PICKET_CO_TRY(losses->Add(Code::kConflict,
                              fmt::format("group {} has already been ended from another directory, and {} lacks all "
                                          "changes made there since",
                                          id, m->dir.path()),
                              "use that directory"));
  }
  JournalClient journal(m->env, m->options, m->secret, id);
  Follower follower(m->env, journal, m->store);
  Status followed = co_await follower.CatchUp();
  if (view == nullptr && follower.view()) {  // its lease has not been waited out, and it would stay open
    co_return Fail(Error(Code::kConflict, fmt::format("{} has group {} only in some responses", journal.name(), id))
                       .WithNextStep("check that all addresses belong to one etcd cluster"));
  }
  if (followed) co_return followed;
  const Code code = followed.error().code;
  const uint64_t applied = m->store.applied().revision;
  if (code == Code::kCompacted) {
    co_return losses->Add(
        code,
        fmt::format("{} lacks the acknowledged revisions {} to {}, and the journal has been trimmed", m->dir.path(),
                    applied + 1, follower.view().value_or(JournalView()).head.revision()),
        "use the member with the highest revision, or a newer backup");
  }
  if (code != Code::kHistoryLost) co_return followed;
  if (may_differ) co_return Status();
  co_return losses->Add(code,
                        fmt::format("{}, so {} lacks any changes that the group made after revision {}",
                                    followed.error().message, m->dir.path(), applied),
                        "check --etcd, and use the member with the highest revision");
}

// The former members may still have a journal, in another etcd or a restored one. A new timeline fences them.
Task<Result<uint64_t>> LeaveTimeline(StoppedMaster* m) {
  auto begun = std::make_shared<Result<uint64_t>>();
  Fn begin = [begun, database = m->store.database(), now = m->env.WallNanos()]() mutable {
    *begun = BeginTimeline(database.get(), now);
    database.reset();
  };
  co_await m->env.Offload(std::move(begin));
  co_return *begun;
}

Task<Result<std::string>> ConfirmMembership(StoppedMaster* m, std::string id) {
  JournalClient journal(m->env, m->options, m->secret, id);
  Follower follower(m->env, journal, m->store);
  PICKET_CO_TRY(co_await follower.Look());
  if (follower.view().value_or(JournalView()).head.state() == proto::GroupHead::CLOSED) {
    co_return Fail(Error(Code::kConflict,
                         fmt::format("{} belongs to group {}, which has been dissolved or replaced", m->dir.path(), id))
                       .WithNextStep("join the new group with a new directory, or continue from this one with --anew"));
  }
  co_return fmt::format("{} already belongs to group {}\nNothing was changed; to replace that group, add --anew",
                        m->dir.path(), id);
}

Task<Status> CloseGroups(ClusterGroups* groups, std::string* report) {
  auto closed = co_await groups->Close();
  if (!closed) {
    closed.error().next_step += "; then restore again";
    co_return Fail(closed.error());
  }
  *report = std::move(*closed);
  co_return Status();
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
    Status admitted;
    for (const Endpoint& at : masters.all()) {
      Channel channel(*env, at, Channel::Peer::kMaster);
      auto status = co_await channel.Call<proto::GroupStatusResponse>(proto::GROUP_STATUS, proto::GroupStatusRequest(),
                                                                      kToolTimeout);
      if (status) co_return status;
      if (status.error().code == Code::kPermissionDenied) admitted = Fail(status.error());
      causes.push_back(status.error().message);
    }
    if (!admitted) co_return Fail(admitted.error());
  }
  co_return Fail(Error(Code::kUnavailable, fmt::format("no master of a group answers at {}: {}", masters.ToString(),
                                                       fmt::join(causes, "; ")))
                     .WithNextStep("start the group's first member, and give its address"));
}

}  // namespace

Task<Result<std::string>> CreateGroup(Env* env, std::string dir, GroupOptions options, bool anew, bool accept_loss) {
  PICKET_CO_ASSIGN(opened, co_await OpenStopped(env, dir, std::move(options)));
  StoppedMaster& m = *opened;
  const GroupFile old = m.group.value_or(GroupFile{.pending = true});
  if (!old.pending && !anew) co_return co_await ConfirmMembership(&m, old.id);
  ClusterGroups groups(*env, m.options, m.secret);
  PICKET_CO_TRY(co_await groups.Survey());  // before anything is changed
  PICKET_CO_TRY(co_await OpenStore(&m));
  Losses losses{accept_loss};
  if (!old.pending) PICKET_CO_TRY(co_await ApplyJournal(&m, &groups, old.id, /*may_differ=*/true, &losses));
  PICKET_CO_TRY(co_await CheckAuthorityKey(&m));
  auto timeline = ReadTimeline(*m.store.database());
  if (!timeline) co_return Fail(timeline.error());
  if (const auto* const current = groups.current(); current != nullptr && current->timeline() > *timeline) {
    PICKET_CO_TRY(losses.Add(
        Code::kConflict,
        fmt::format("group {} has replaced the metadata in {}, which lack all of its changes", current->id(), dir),
        "join that group with a new directory"));
  }

  PICKET_CO_ASSIGN(closed, co_await groups.Close(old.id, m.closer()));
  if (!old.pending) timeline = co_await LeaveTimeline(&m);
  if (!timeline) co_return Fail(timeline.error());
  const std::string id = ToHex(env->Random());  // the group of an interrupted attempt is closed by now
  PICKET_CO_TRY(co_await m.WriteGroupFile({id, /*pending=*/true}));
  PICKET_CO_TRY(co_await groups.Create(id, m.store.applied(), *timeline));
  PICKET_CO_TRY(co_await m.WriteGroupFile({id, /*pending=*/false}));
  co_return fmt::format(
      "{} is the first member of group {}, at revision {}\n"
      "Start the master{}, then run 'picket-master group join' for each further member{}{}",
      dir, id, m.store.applied().revision, m.options.etcd_managed ? "" : " with `etcd` set", closed, losses.Describe());
}

Task<Result<std::string>> JoinGroup(Env* env, std::string dir, std::string secret_file, MasterList masters,
                                    std::string ca_file) {
  PICKET_CO_ASSIGN(secret, co_await LoadClusterSecret(&env->fs(), secret_file));
  Result<std::vector<pki::Authority>> authorities;
  if (!ca_file.empty()) {
    authorities = co_await LoadAuthorities(env, ca_file);
    if (!authorities) co_return Fail(authorities.error());
  } else if (co_await UsesTls(env, masters)) {
    co_return Fail(Error(Code::kPermissionDenied, "the masters at " + masters.ToString() + " use TLS")
                       .WithNextStep("give --ca with a copy of security/authority.pem from one of them"));
  }
  co_return co_await JoinGroupWithKeys(env, dir, secret, masters, *authorities, secret_file);
}

Task<Result<std::string>> JoinGroupWithKeys(Env* env, std::string dir, ClusterSecret secret, MasterList masters,
                                            std::vector<pki::Authority> authorities, std::string secret_source) {
  if (!authorities.empty()) PICKET_CO_TRY(ActAsMaster(env, secret.cluster, authorities));
  PICKET_CO_ASSIGN(status, co_await AskAnyMaster(env, masters));
  if (status.cluster() != secret.cluster) {
    co_return Fail(Error(Code::kWrongCluster, fmt::format("{} is of cluster {}, the master at {} of another",
                                                          secret_source, secret.cluster, masters.ToString()))
                       .WithNextStep("copy cluster.secret from that master's directory"));
  }
  if (!IsClusterId(status.group())) {
    co_return Fail(Error(Code::kInvalidArgument, fmt::format("the master at {} is not in a group", masters.ToString()))
                       .WithNextStep("stop it, and run 'picket-master group create'"));
  }

  // The identity comes first. A member without metadata counts as damaged, and fetches them itself when it is started.
  std::map<std::string, std::string> files;
  files[std::string(kSecretFile)] = FormatClusterSecret(secret);
  files[std::string(kMetadataMarker)] = kMetadataMarkerText;
  files[std::string(kGroupFile)] = FormatGroupFile({status.group()});
  std::function<Task<Status>()> fill = [&] { return SaveMemberSecurity(env, dir, authorities); };
  std::vector<std::string> filled = {std::string(kSecurityDir)};
  const Status made = co_await InitDataDir(env, dir, "master", secret.cluster, ServerId(), std::move(files),
                                           std::move(fill), std::move(filled));
  if (!made && made.error().code != Code::kAlreadyExists) co_return Fail(made.error());
  PICKET_CO_ASSIGN(opened, co_await OpenStopped(env, dir, {}));
  StoppedMaster& m = *opened;
  if (m.group.value_or(GroupFile()).id != status.group()) {
    co_return Fail(Error(Code::kAlreadyExists,
                         fmt::format("{} is a master's directory that is not in group {}", dir, status.group()))
                       .WithNextStep("give a new directory, or move this one away"));
  }
  PICKET_CO_TRY(co_await DataDir::Claim(env, &m.dir));
  PICKET_CO_TRY(co_await InstallMemberCopy(env, secret, m.dir.path()));
  if (!co_await env->fs().Exists(m.dir.Path(kMetadataDir))) {
    proto::MemberCopyRequest request;
    request.set_group(status.group());
    PICKET_CO_TRY(co_await FetchMemberCopy(env, secret, masters, request, m.dir.path()));
    PICKET_CO_TRY(co_await InstallMemberCopy(env, secret, m.dir.path()));
  }
  co_return fmt::format("{} is a member of group {}\nStart the master with etcd = \"{}\"", dir, status.group(),
                        fmt::join(status.etcd(), ","));
}

Task<Result<std::string>> DissolveGroup(Env* env, std::string dir, GroupOptions options, bool accept_loss) {
  PICKET_CO_ASSIGN(opened, co_await OpenStopped(env, dir, std::move(options)));
  StoppedMaster& m = *opened;
  if (!m.group) co_return fmt::format("{} already is a single master's directory", dir);
  const GroupFile group = *m.group;
  PICKET_CO_TRY(co_await OpenStore(&m));
  Losses losses{accept_loss};
  // A group whose creation was interrupted has never had a member running.
  if (!group.pending) {
    ClusterGroups groups(*env, m.options, m.secret);
    PICKET_CO_TRY(co_await groups.Survey(group.id));
    PICKET_CO_TRY(co_await ApplyJournal(&m, &groups, group.id, /*may_differ=*/false, &losses));
    PICKET_CO_TRY(co_await groups.Close(group.id, m.closer()));
    PICKET_CO_TRY(co_await LeaveTimeline(&m));
  }
  PICKET_CO_TRY(co_await env->fs().Unlink(m.dir.Path(kGroupFile)));
  PICKET_CO_TRY(co_await env->fs().SyncDir(m.dir.path()));
  co_return fmt::format(
      "group {} is dissolved, and {} is a single master's directory at revision {}\n"
      "Remove `etcd` from its configuration and start it. The other members' directories are of no further use{}",
      group.id, dir, m.store.applied().revision, losses.Describe());
}

Task<Result<std::string>> RestoreAndCloseGroups(Env* env, RestoreOptions restore, GroupOptions options) {
  if (options.etcd.empty()) co_return co_await RestoreMaster(env, std::move(restore));
  PICKET_CO_ASSIGN(secret, co_await LoadClusterSecret(&env->fs(), restore.secret));
  ClusterGroups groups(*env, options, secret);
  PICKET_CO_TRY(co_await groups.Survey());
  std::string closed;
  std::function<Task<Status>()> close = [&] { return CloseGroups(&groups, &closed); };
  PICKET_CO_ASSIGN(restored, co_await RestoreMaster(env, restore, std::move(close)));
  co_return restored + (closed.empty() ? "\nThat etcd has no open group of this cluster" : closed);
}

}  // namespace picket
