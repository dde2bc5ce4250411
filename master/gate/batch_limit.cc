#include "master/gate/batch_limit.h"

#include <fmt/format.h>

#include "master/gate/wire_fields.h"
#include "proto/trees.pb.h"

namespace picket {

Status CheckBatchLimit(const RpcRequest& request) {
  if (request.method != proto::FILE_BATCH) return {};
  using Request = proto::FileBatchRequest;
  int files = 0;
  for (std::string_view rest = request.body; !rest.empty();) {
    const auto field = TakeField(&rest);
    if (!field) return Fail(Code::kInvalidArgument, "the request does not parse as its method's message");
    if (field->number == Request::kMutationFieldNumber || field->number == Request::kCallerFieldNumber) continue;
    if (++files <= kMaxFilesInBatch) continue;
    return Fail(Error(Code::kInvalidArgument, fmt::format("the request has more than {} files", kMaxFilesInBatch))
                    .WithNextStep("send them in several requests"));
  }
  return {};
}

}  // namespace picket
