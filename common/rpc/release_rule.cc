#include "common/rpc/release_rule.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/release.h"

namespace picket {
namespace {

Error WrongRelease(std::string message, std::string next_step) {
  return Error(Code::kUnsupported, std::move(message))
      .WithDetail(ErrorDetail::kWrongRelease)
      .WithNextStep(std::move(next_step));
}

}  // namespace

Status CheckRelease(proto::Method method, uint32_t of_caller, ServerKind server, uint32_t of_server) {
  if (of_caller == of_server || method == proto::HELLO || PICKET_MUTANT(release_rule)) return {};
  const MethodRule rule = MethodRule::Of(method);
  const uint8_t callers = rule.RolesAt(server);
  const bool at_master = server == ServerKind::kMaster;
  const bool may_be_behind = !at_master || callers != MethodRule::kChunkservers;
  const bool may_be_ahead = (callers & MethodRule::kChunkservers) != 0 ||
                            (at_master && ((callers & MethodRule::kMasters) != 0 || rule.Has(MethodRule::kForUpgrade)));
  if (of_caller < of_server ? may_be_behind && of_server - of_caller == 1
                            : may_be_ahead && of_caller - of_server == 1) {
    return {};
  }

  const char* const server_name = at_master ? "master" : "chunkserver";
  const char* caller_name = "client";
  if (callers == MethodRule::kChunkservers) caller_name = "chunkserver";
  if (callers == MethodRule::kMasters) caller_name = "master";
  return Fail(WrongRelease(
      fmt::format("the {} has release 0.{}{}, and cannot work with a {} of release 0.{}", caller_name, of_caller,
                  of_caller == kLastUnstatedRelease ? " or older" : "", server_name, of_server),
      fmt::format("upgrade the {}; the order is chunkservers, masters, gateways, clients, one release at a time",
                  of_caller < of_server ? caller_name : server_name)));
}

Error OutdatedRequest(std::string_view what) {
  return WrongRelease(fmt::format("this request {}, so its client is older than release 0.{}, and cannot work with a "
                                  "server of release 0.{}",
                                  what, kLastUnstatedRelease, kRelease),
                      "upgrade the client or the gateway; a mount must be mounted again");
}

}  // namespace picket
