// The part of a FileSystem that asks how files are, and why.
#include "client/core/file_system.h"
#include "client/core/session/master_client.h"
#include "proto/explain.pb.h"
#include "proto/fsck.pb.h"

namespace picket {

Task<Result<proto::FsckResponse>> FileSystem::Fsck(proto::FsckRequest request) {
  if (!request.has_give_up()) return master_->Read<proto::FsckResponse>(proto::FSCK, request, Deadline());
  request.mutable_give_up()->set_user(options_.user);
  return master_->Mutate<proto::FsckResponse>(proto::FSCK, std::move(request), Deadline());
}

Task<Result<proto::ExplainResponse>> FileSystem::Explain(std::string subject) {
  proto::ExplainRequest request;
  request.set_subject(std::move(subject));
  return master_->Read<proto::ExplainResponse>(proto::EXPLAIN, request, Deadline());
}

}  // namespace picket
