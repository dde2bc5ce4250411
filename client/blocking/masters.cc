// Implements picket/masters.h. Each master is asked directly, because a Client talks only to the active one.
#include "picket/masters.h"
#include "common/rpc/known_masters.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/settings.h"
#include "client/blocking/text_checks.h"
#include "client/core/caller.h"
#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "proto/group.pb.h"

namespace picket::client {
namespace {

using GroupStatus = proto::GroupStatusResponse;
using GroupAnswers = std::map<std::string, picket::Result<GroupStatus>>;  // by the address that was asked

constexpr size_t kMaxMastersAsked = 64;
constexpr Nanos kSuccessorPollPeriod = 20ms;
// The active master learns of a standby that has just started only at its next look at the members.
constexpr Nanos kNewStandbyPatience = 3s;

bool IsActiveMaster(const GroupStatus& status) { return status.self().role() == "active"; }

// One round of GROUP_STATUS calls.
struct GroupSurvey {
  explicit GroupSurvey(Env& env) : answered(env) {}
  Nanos timeout{};
  std::optional<uint32_t> ends_at_epoch;  // an active master of at least this epoch ends the round early
  std::string cluster;                    // if set, answers from other clusters count as failures
  std::set<Endpoint> asked;
  GroupAnswers answers;
  bool ended = false;
  Signal answered;
};

// A server that refuses GROUP_STATUS as unsupported may be no master at all.
picket::Error ExplainByHello(picket::Error refusal, const picket::Result<RpcReply>& reply) {
  proto::HelloResponse hello;
  if (!reply || !hello.ParseFromString(reply->body) || hello.role() == "master") return refusal;
  return {Code::kInvalidArgument, "it is a " + hello.role() + ", not a master"};
}

void StartAsking(Env* env, const std::shared_ptr<GroupSurvey>& survey, const Endpoint& master);

Task<> AskForGroupStatus(Env* env, std::shared_ptr<GroupSurvey> survey, Endpoint master) {
  Channel channel(*env, master, Channel::Peer::kMaster);
  const auto reply = co_await channel.Call(proto::GROUP_STATUS, "", Payload(), survey->timeout);
  picket::Result<GroupStatus> status;
  if (!reply && reply.error().code == Code::kUnsupported) {
    const auto hello = co_await channel.Call(proto::HELLO, "", Payload(), survey->timeout);
    status = Fail(ExplainByHello(reply.error(), hello));
  } else if (!reply) {
    status = Fail(reply.error());
  } else if (!status->ParseFromString(reply->body)) {
    status = Fail(Code::kCorrupt, "its answer does not parse");
  }
  if (status && !survey->cluster.empty() && status->cluster() != survey->cluster) {
    status = Fail(Code::kWrongCluster, "it belongs to another cluster, " + status->cluster());
  }
  if (status) {
    if (status->self().address().empty()) status->mutable_self()->set_address(master.ToString());
    for (const auto& member : status->members()) {
      const auto other = ParseEndpoint(member.address());
      if (other && member.address() != status->self().address()) StartAsking(env, survey, *other);
    }
    if (IsActiveMaster(*status) && survey->ends_at_epoch && status->self().epoch() >= *survey->ends_at_epoch) {
      survey->ended = true;
    }
  }
  survey->answers.emplace(master.ToString(), std::move(status));
  survey->answered.NotifyAll();
}

void StartAsking(Env* env, const std::shared_ptr<GroupSurvey>& survey, const Endpoint& master) {
  if (survey->ended || survey->asked.size() >= kMaxMastersAsked || !survey->asked.insert(master).second) return;
  env->Spawn(AskForGroupStatus(env, survey, master));
}

Task<GroupAnswers> SurveyMasters(FileSystem* files, MasterSet first, std::optional<uint32_t> ends_at_epoch) {
  const auto survey = std::make_shared<GroupSurvey>(files->env());
  survey->timeout = files->options().connect_timeout;
  survey->ends_at_epoch = ends_at_epoch;
  survey->cluster = first.cluster;
  for (const Endpoint& master : first.masters) StartAsking(&files->env(), survey, master);
  while (!survey->ended && survey->answers.size() < survey->asked.size()) co_await survey->answered.Wait();
  co_return survey->answers;
}

// Begins at the configured addresses, and at the stored ones if none of those answers.
Task<GroupAnswers> SurveyGroup(FileSystem* files, std::optional<uint32_t> ends_at_epoch, Nanos delay) {
  if (delay > 0ns) co_await files->env().Sleep(delay);
  GroupAnswers answers = co_await SurveyMasters(files, {.masters = files->options().master.all()}, ends_at_epoch);
  const MasterSet stored = files->env().known_masters()->set();
  if (std::ranges::any_of(answers, [](const auto& answer) { return answer.second.has_value(); }) ||
      std::ranges::all_of(stored.masters, [&](const Endpoint& at) { return answers.contains(at.ToString()); })) {
    co_return answers;
  }
  co_return co_await SurveyMasters(files, stored, ends_at_epoch);
}

Task<Status> StoreMastersFrom(FileSystem* files, Endpoint active) {
  MasterChannel channel(files->env(), active);
  PICKET_CO_TRY(co_await channel.Hello(files->options().connect_timeout));
  co_return Status();
}

Task<picket::Result<RpcReply>> SendFailover(FileSystem* files, Endpoint active, std::string request) {
  Channel channel(files->env(), std::move(active), Channel::Peer::kMaster);
  co_return co_await channel.Call(proto::FAILOVER, std::move(request), Payload(), files->options().connect_timeout);
}

// The best informed answer: that of the active master, or else the one with the highest epoch. Null if none answered.
const GroupAnswers::value_type* BestAnswer(const GroupAnswers& answers) {
  const auto rank = [](const GroupStatus& status) { return std::pair(IsActiveMaster(status), status.self().epoch()); };
  const GroupAnswers::value_type* best = nullptr;
  for (const auto& answer : answers) {
    if (answer.second && (best == nullptr || rank(*answer.second) > rank(*best->second))) best = &answer;
  }
  return best;
}

std::unexpected<client::Error> NoMasterAnswers(const GroupAnswers& answers) {
  std::string causes;
  for (const auto& [address, answer] : answers) {
    if (answer.error().code == Code::kPermissionDenied) return PublicFailure(answer.error());
    const std::string& cause = answer.error().message;
    if (!causes.empty()) causes += "; ";
    if (!cause.contains(address)) causes.append(address).append(": ");
    causes += cause;
  }
  return PublicFailure(Code::kUnavailable, "no master answers: " + causes,
                       "check that picket-master runs there and that --master, PICKET_MASTER or the "
                       "configuration file has its address");
}

MastersInfo MergeAnswers(const GroupAnswers& answers, const GroupStatus& best) {
  std::map<std::string, MasterInfo> masters;
  for (const auto& member : best.members()) {
    MasterInfo& master = masters[member.address()];
    master = {.role = "unreachable", .applied = member.applied(), .lag = member.lag(), .software = member.software()};
  }
  for (const auto& [address, answer] : answers) {
    if (answer) continue;
    // A configuration file may still name a master that has been removed.
    if (best.etcd_managed() && IsActiveMaster(best) && !masters.contains(address)) continue;
    masters[address].role = "unreachable";
    masters[address].problem = answer.error().message;
  }
  // A standby measures its lag against the journal as it last read it, which may be long ago.
  const uint64_t head = best.self().applied() + best.self().lag();
  // What a master says about itself replaces what others know of it.
  for (const auto& [address, answer] : answers) {
    if (!answer) continue;
    const auto& self = answer->self();
    MasterInfo& master = masters[self.address()];
    master = {.role = self.role(),
              .epoch = self.epoch(),
              .applied = self.applied(),
              .lag = std::max(self.lag(), head - std::min(head, self.applied())),
              .software = self.software(),
              .problem = self.problem()};
    if (answer->cluster() != best.cluster()) {
      master.problem = "it belongs to another cluster, " + answer->cluster();
    } else if (answer->group() != best.group()) {
      master.problem =
          answer->group().empty() ? "it is a single master" : "it belongs to another group, " + answer->group();
    }
  }
  MastersInfo info{.cluster_id = best.cluster(), .group = best.group()};
  if (IsActiveMaster(best)) info.active = best.self().address();
  info.etcd.assign(best.etcd().begin(), best.etcd().end());
  std::set<std::string> warnings;
  for (const auto& [address, answer] : answers) {
    if (answer) warnings.insert(answer->warnings().begin(), answer->warnings().end());
  }
  info.warnings.assign(warnings.begin(), warnings.end());
  for (auto& [address, master] : masters) {
    master.address = address;
    info.masters.push_back(std::move(master));
  }
  return info;
}

picket::Result<std::shared_ptr<LoopThread>> StartGroupLoop(Options options) {
  options.on_wait = nullptr;
  return StartClient(options, Contact::kIfNeeded);
}

picket::Result<GroupAnswers> RunSurvey(LoopThread* loop, std::optional<uint32_t> ends_at_epoch, Nanos delay = 0ns) {
  return RunOrStop<picket::Result<GroupAnswers>>(
      *loop, [&](FileSystem& files) { return SurveyGroup(&files, ends_at_epoch, delay); });
}

// False if the request may have been executed, or may succeed when it is sent again.
bool IsFailoverRefused(Code code, bool standby_may_be_new) {
  if (code == Code::kConflict || code == Code::kNotFound) return !standby_may_be_new;
  return code != Code::kNotActive && code != Code::kConnectionLost && code != Code::kDeadlineExceeded &&
         code != Code::kUnavailable;
}

// Repeats `request` while its term lasts, and returns the active master of a later term.
picket::Result<GroupStatus> EndTerm(LoopThread* loop, const Endpoint& active, const proto::FailoverRequest& request) {
  const Mono deadline = posix::Loop::Now() + loop->options().operation_timeout;
  const Mono refusal_final = std::min(deadline, posix::Loop::Now() + kNewStandbyPatience);
  picket::Result<RpcReply> reply = Fail(Code::kUnavailable, "not sent");
  for (Nanos delay = 0ns; posix::Loop::Now() < deadline; delay = kSuccessorPollPeriod) {
    if (!reply) {
      reply = RunOrStop<picket::Result<RpcReply>>(
          *loop, [&](FileSystem& files) { return SendFailover(&files, active, request.SerializeAsString()); });
      if (!reply && IsFailoverRefused(reply.error().code, posix::Loop::Now() < refusal_final))
        return Fail(reply.error());
    }
    // The round ends at any active master, so that a paused third member delays it only if there is none yet.
    PICKET_ASSIGN(answers, RunSurvey(loop, request.epoch(), delay));
    const auto* best = BestAnswer(answers);
    if (best != nullptr && IsActiveMaster(*best->second) && best->second->self().epoch() > request.epoch()) {
      return best->second;
    }
  }
  const std::string cause = reply ? active.ToString() + " resigned" : reply.error().message;
  return Fail(picket::Error(Code::kDeadlineExceeded, "no successor became active in time: " + cause)
                  .WithNextStep("see: picket admin masters"));
}

}  // namespace

Result<MastersInfo> ListMasters(const Options& options) {
  PICKET_ASSIGN(loop, Published(StartGroupLoop(options)));
  PICKET_ASSIGN(answers, Published(RunSurvey(loop.get(), std::nullopt)));
  const auto* best = BestAnswer(answers);
  if (best == nullptr) return NoMasterAnswers(answers);
  if (const auto at = ParseEndpoint(best->first);
      at && IsActiveMaster(*best->second) && !best->second->group().empty()) {
    [[maybe_unused]] const auto stored =
        RunOrStop<Status>(*loop, [&](FileSystem& files) { return StoreMastersFrom(&files, *at); });
  }
  return MergeAnswers(answers, *best->second);
}

Result<FailoverResult> Failover(const Options& options, std::string_view to) {
  proto::FailoverRequest request;
  if (!to.empty()) {
    PICKET_TRY(Published(CheckText("address", to)));
    PICKET_ASSIGN(successor, Published(ParseMasterList(to, kDefaultMasterPort)));
    if (!successor.others.empty()) {
      return PublicFailure(Code::kInvalidArgument, "only one master can take over; give one address");
    }
    request.set_to(successor.ToString());
  }
  PICKET_ASSIGN(loop, Published(StartGroupLoop(options)));
  PICKET_ASSIGN(answers, Published(RunSurvey(loop.get(), 0)));
  const auto* best = BestAnswer(answers);
  if (best == nullptr) return NoMasterAnswers(answers);
  const GroupStatus& before = *best->second;
  const std::string& previous = before.self().address();
  if (before.group().empty()) {
    return PublicFailure(Code::kUnsupported, previous + " is a single master, so it has no standby",
                         "picket-master group create makes it the first member of a group");
  }
  if (!IsActiveMaster(before)) {
    return PublicFailure(Code::kUnavailable, "no master is active, so none can resign", "see: picket admin masters");
  }
  if (request.to() == previous) return FailoverResult{previous, previous, before.self().epoch()};
  *request.mutable_caller() = CallerOf(loop->options().call());
  request.set_epoch(before.self().epoch());
  PICKET_ASSIGN(after, Published(EndTerm(loop.get(), *ParseEndpoint(best->first), request)));
  const std::string& active = after.self().address();
  if (active == previous || (!request.to().empty() && active != request.to())) {
    const std::string instead = request.to().empty() ? "again" : "instead of " + request.to();
    return PublicFailure(Code::kConflict, active + " became active " + instead,
                         "check the standbys with picket admin masters, and try again");
  }
  return FailoverResult{previous, active, after.self().epoch()};
}

}  // namespace picket::client
