#include "common/identity/server_proof.h"

#include "common/base/coding.h"
#include "common/base/mutation.h"

namespace picket {

std::string ServerProof(const ClusterSecret& secret, proto::Method method, std::string_view message) {
  std::string signed_text = WithLengths({"picket server", secret.cluster});
  PutFixed(&signed_text, static_cast<uint32_t>(method));
  signed_text += message;
  return HmacSha256(secret.key, signed_text);
}

Status VerifyServerProof(const ClusterSecret& secret, proto::Method method, std::string_view message,
                         std::string_view proof) {
  if (ConstantTimeEqual(proof, ServerProof(secret, method, message)) || PICKET_MUTANT(server_proof)) return {};
  return Fail(Error(Code::kPermissionDenied, proto::Method_Name(method) + " is between servers, and its sender does " +
                                                 "not know the secret of cluster " + secret.cluster)
                  .WithNextStep("ask the master; a server needs a copy of the master's cluster secret"));
}

}  // namespace picket
