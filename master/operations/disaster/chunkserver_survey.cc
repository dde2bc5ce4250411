#include "master/operations/disaster/chunkserver_survey.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/env/sync.h"
#include "common/obs/log.h"
#include "master/chunks/servers/upgrade_order.h"
#include "master/operations/archive/reconnecting.h"

namespace picket {
namespace {

constexpr Nanos kSurveyTimeout = 5s;
constexpr size_t kSurveyLanes = 64;

Task<Result<proto::HelloResponse>> SurveyHello(Channel* channel) {
  const proto::HelloRequest request;
  co_return co_await Reconnecting(
      [&] { return channel->Call<proto::HelloResponse>(proto::HELLO, request, kSurveyTimeout); });
}

}  // namespace

Task<Status> ChunkserverSurvey::Describe(Endpoint at, SurveyedServer* server) {
  PICKET_CO_ASSIGN(hello, co_await SurveyHello(server->channel.get()));
  if (hello.cluster() != secret_.cluster) {
    co_return Fail(Error(Code::kWrongCluster, fmt::format("it belongs to cluster {}, and the secret to cluster {}",
                                                          Printable(hello.cluster()), secret_.cluster))
                       .WithNextStep("give a chunkserver and the secret of the same cluster"));
  }
  if (hello.role() != "chunkserver") {
    co_return Fail(Error(Code::kConflict, "it is a running master, not a chunkserver")
                       .WithNextStep("use that master, or stop it and give a chunkserver's address"));
  }
  PICKET_CO_TRY(CheckChunkserverIsUpgraded(at, hello));
  server->hello = std::move(hello);
  PICKET_CO_ASSIGN(listed, co_await ReadArchive(server->channel.get(), &secret_, {}));
  server->files = ListingOf(listed.files());
  server->directory = listed.directory();
  server->seen_revision = listed.seen_revision();
  server->settled_revision = listed.settled_revision();
  co_return Status();
}

Task<> ChunkserverSurvey::AskOne(Endpoint at) {
  SurveyedServer server;
  server.channel = std::make_unique<Channel>(env_, at);
  const Status described = co_await Describe(at, &server);
  if (described) {
    answered_[at] = std::move(server);
  } else {
    failed_.emplace(at, described.error());
  }
}

Task<> ChunkserverSurvey::Ask(std::vector<Endpoint> servers) {
  for (std::set<Endpoint> wanted(servers.begin(), servers.end());; wanted.clear()) {
    for (const auto& [at, server] : answered_) {
      for (const proto::Hop& hop : server.directory.servers()) wanted.insert(EndpointOf(hop));
    }
    std::erase_if(wanted, [this](const Endpoint& at) { return answered_.contains(at) || failed_.contains(at); });
    if (wanted.empty()) co_return;
    servers.assign(wanted.begin(), wanted.end());
    co_await InLanes(&env_, kSurveyLanes, servers.size(), [&](size_t i) { return AskOne(servers[i]); });
  }
}

Status ChunkserverSurvey::CheckReleases() const {
  for (const auto& [at, error] : failed_) {
    if (error.detail == ErrorDetail::kWrongRelease) return Fail(error);
  }
  return {};
}

proto::ArchiveDirectory ChunkserverSurvey::Directory() const {
  proto::ArchiveDirectory newest;
  for (const auto& [at, server] : answered_) {
    const proto::ArchiveDirectory& known = server.directory;
    if (std::tuple(known.timeline(), known.revision(), known.servers_size()) >
        std::tuple(newest.timeline(), newest.revision(), newest.servers_size())) {
      newest = known;
    }
  }
  return newest;
}

Task<Status> ChunkserverSurvey::CheckStopped(Endpoint master) {
  Channel channel(env_, master);
  const auto hello = co_await SurveyHello(&channel);
  if (!hello || hello->role() != "master" || hello->cluster() != secret_.cluster) co_return Status();
  co_return Fail(Error(Code::kConflict, fmt::format("a master of this cluster still runs at {}", master.ToString()))
                     .WithNextStep("if its metadata are intact, go on with it; otherwise stop it, and try again"));
}

Task<Status> ChunkserverSurvey::CheckNoMaster(std::set<Endpoint> masters) {
  constexpr Nanos kPatience = 30s;
  if (PICKET_MUTANT(restore_no_master)) co_return Status();
  for (const Mono end = env_.Now() + kPatience;; masters.clear()) {
    std::vector<Endpoint> registered;
    for (const auto& [at, server] : answered_) {
      if (server.hello.members().empty()) continue;
      registered.push_back(at);
      if (const auto master = ParseEndpoint(server.hello.members(0))) masters.insert(*master);
    }
    std::vector<Task<Status>> calls;
    calls.reserve(masters.size());
    for (const Endpoint& master : masters) calls.push_back(CheckStopped(master));
    PICKET_CO_TRY(co_await AllSucceed(&env_, std::move(calls)));
    if (registered.empty()) co_return Status();
    const std::string finding =
        fmt::format("chunkserver {} is registered with the master at {}, which does not answer here",
                    registered.front().ToString(), Printable(answered_.at(registered.front()).hello.members(0)));
    if (env_.Now() >= end) {
      co_return Fail(Error(Code::kConflict, finding).WithNextStep("stop that master, and try again"));
    }
    PICKET_LOG(env_, kWarning, "waiting: {}", finding);
    co_await env_.Sleep(1s);
    for (const Endpoint& at : registered) answered_.erase(at);
    co_await Ask(std::move(registered));
  }
}

}  // namespace picket
