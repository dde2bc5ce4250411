#include "master/operations/disaster/stored_security.h"

#include <string>
#include <utility>

#include "common/identity/server_proof.h"
#include "common/security/sealed_keys.h"
#include "master/operations/archive/reconnecting.h"

namespace picket {

Task<Result<SecurityOfServer>> ReadStoredSecurity(Env* env, const ClusterSecret* secret, Endpoint server,
                                                  Nanos timeout) {
  Channel channel(*env, std::move(server));
  const std::string proof = ServerProof(*secret, proto::READ_SEALED_KEYS, "");
  const auto reply = co_await Reconnecting(
      [&] { return channel.Call(proto::READ_SEALED_KEYS, "", Payload(Buffer::Copy(proof)), timeout); });
  if (!reply) co_return Fail(reply.error());
  proto::ReadSealedKeysResponse response;
  auto state = response.ParseFromString(reply->body) ? DecryptAuthorities(*secret, response.state()) : std::nullopt;
  if (!state) co_return Fail(Code::kCorrupt, "the security state of a chunkserver cannot be decrypted");
  co_return SecurityOfServer{std::move(*state), response.directory()};
}

}  // namespace picket
