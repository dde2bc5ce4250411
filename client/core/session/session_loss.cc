#include "client/core/session/session_loss.h"

#include "client/core/session/master_client.h"
#include "proto/client_master.pb.h"

namespace picket {

Task<Error> ExplainLoss(Env* env, std::shared_ptr<MasterClient> master, InodeId inode, Generation generation,
                        Error error, LossText text) {
  if (error.token == 0) error.token = generation.value;
  // A chunkserver does not know what has raised the generation, so its advice is replaced.
  if (error.code == Code::kStaleGeneration || error.next_step.empty()) error.next_step = text.next_step;
  if (!error.holder.empty() || error.code == Code::kStaleAttachment || error.code == Code::kStaleLock) co_return error;
  proto::GetFileRequest request;
  request.set_inode(inode.value);
  request.set_limit(1);
  request.set_ended_generation(generation.value);
  auto file = co_await master->Read<proto::GetFileResponse>(proto::GET_FILE, request, env->Now() + kExplainTimeout);
  if (file) {
    if (error.mark == 0) error.mark = file->status().generation();
    error.holder = file->status().holder().empty() ? "nobody" : file->status().holder();
    if (!file->end_reason().empty()) error.message = text.what + ": " + file->end_reason();
  } else if (file.error().code == Code::kNotFound) {
    error.message = text.what + ": " + file.error().message;
    error.next_step = "the file was removed; look for it before you write it again";
  }
  co_return error;
}

}  // namespace picket
