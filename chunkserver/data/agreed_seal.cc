#include "chunkserver/data/agreed_seal.h"

#include <string>

namespace picket::cs {

Result<proto::SealResponse> AgreedSeal(ChunkId chunk, const std::vector<Result<proto::SealResponse>>& answers) {
  proto::SealResponse agreed;
  for (const auto& answer : answers) {
    if (!answer) return Fail(answer.error());
    if (agreed.sealed_servers_size() > 0 && answer->digest() != agreed.digest()) {
      Error e(Code::kIntegrity, "chunk " + ToString(chunk) + ": two replicas sealed at " +
                                    std::to_string(answer->length()) + " bytes with different digests");
      e.server = answer->sealed_servers(0);
      return Fail(std::move(e)
                      .WithTokens(answer->digest(), agreed.digest())
                      .WithNextStep("ask the master for a grant without the replica that differs"));
    }
    agreed.set_length(answer->length());
    agreed.set_digest(answer->digest());
    agreed.add_sealed_servers(answer->sealed_servers(0));
  }
  return agreed;
}

}  // namespace picket::cs
