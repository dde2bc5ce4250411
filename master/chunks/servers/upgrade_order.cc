#include "master/chunks/servers/upgrade_order.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/base/release.h"
#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "master/chunks/servers/known_servers.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr Nanos kReleaseQueryTime = 2s;
constexpr size_t kReleaseQueryLanes = 64;

Task<> AskForRelease(Env* env, const std::string* cluster, Endpoint at, Mono deadline, Status* verdict) {
  if (!*verdict || env->Now() >= deadline) co_return;
  Channel channel(*env, at);
  const auto hello =
      co_await channel.Call<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), deadline - env->Now());
  if (*verdict && hello && hello->role() == "chunkserver" && hello->cluster() == *cluster) {
    *verdict = CheckChunkserverIsUpgraded(at, *hello);
  }
}

}  // namespace

bool IsOfEarlierRelease(std::string_view software) { return ReleaseOf(software).value_or(0) < kRelease; }

Status CheckChunkserverIsUpgraded(const Endpoint& at, const proto::HelloResponse& hello) {
  if (!IsOfEarlierRelease(hello.software()) || PICKET_MUTANT(chunkservers_first)) return {};
  return Fail(Error(Code::kUnsupported,
                    fmt::format("chunkserver {} at {} has release {}, and cannot work with a master of release {}",
                                ToHex(hello.server()), at.ToString(), Printable(hello.software()), PICKET_VERSION))
                  .WithDetail(ErrorDetail::kWrongRelease)
                  .WithNextStep("upgrade the chunkservers first; nothing was changed, so the previous release of "
                                "picket-master can be used again until then"));
}

std::vector<Endpoint> ChunkserversToAsk(const MetaDatabase& database) {
  std::vector<Endpoint> servers;
  const auto served = database.Get(keys::Counter(keys::kServedRelease));
  if (served && keys::DecodeU64(served->value_or("")) >= kRelease) return servers;
  MetaDatabase::Cursor cursor = database.Read();
  for (cursor.Seek(keys::kKnownServers); cursor.valid() && cursor.key().starts_with(keys::kKnownServers);
       cursor.Next()) {
    proto::ServerReport row;
    if (row.ParseFromString(std::string(cursor.value())) && IsExpectedServer(row) &&
        IsOfEarlierRelease(row.software())) {
      servers.emplace_back(row.hop().host(), static_cast<uint16_t>(row.hop().port()));
    }
  }
  return servers;
}

Task<Status> CheckChunkserversAreUpgraded(Env* env, std::string cluster, std::vector<Endpoint> servers) {
  const Mono deadline = env->Now() + kReleaseQueryTime;
  Status verdict;
  const auto ask = [&](size_t i) { return AskForRelease(env, &cluster, servers[i], deadline, &verdict); };
  co_await InLanes(env, kReleaseQueryLanes, servers.size(), ask);
  co_return verdict;
}

}  // namespace picket
