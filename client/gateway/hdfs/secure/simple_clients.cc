#include "client/gateway/hdfs/secure/simple_clients.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/printable.h"

namespace picket::gateway {

Status CheckHadoopClient(const Options& options, const std::string& address) {
  const auto& networks = options.hadoop_networks;
  if (!options.secure() || PICKET_MUTANT(gateway_hadoop_networks) ||
      std::ranges::any_of(networks, [&](const Network& one) { return one.Contains(address); })) {
    return {};
  }
  const std::string why =
      networks.empty() ? "the cluster is secure" : address + " is in none of this gateway's hadoop_networks";
  const bool kerberos = options.kerberos != nullptr;
  return Fail(Error(Code::kPermissionDenied, "SIMPLE authentication is not enabled: " + why)
                  .WithNextStep(fmt::format("configure the client with picket gateway config --auth {}, and {}set "
                                            "HADOOP_TOKEN_FILE_LOCATION to a file from picket token create",
                                            kerberos ? "kerberos" : "token", kerberos ? "run kinit or " : "")));
}

Task<Result<CallContext>> HadoopUser(Context& context, std::string name) {
  const auto& users = context.options.hadoop_users;
  if (context.options.secure() && std::ranges::find(users, name) == users.end()) {
    co_return Fail(Error(Code::kPermissionDenied, fmt::format("user '{}' is not among this gateway's hadoop_users",
                                                              Printable(Abbreviated(name))))
                       .WithNextStep("use a token from picket token create, or have the operator add the user"));
  }
  co_return co_await context.users.Get(std::move(name));
}

}  // namespace picket::gateway
