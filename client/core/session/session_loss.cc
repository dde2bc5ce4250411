#include "client/core/session/session_loss.h"

#include "client/core/session/master_client.h"
#include "proto/client_master.pb.h"

namespace picket {

Task<Error> ExplainLoss(Env* env, std::shared_ptr<MasterClient> master, InodeId inode, Generation generation,
                        Error error) {
  if (error.token == 0) error.token = generation.value;
  // A server of the first release blames another writer whatever raised the generation.
  if (error.next_step.starts_with("another writer")) error.next_step = "open the file again to write";
  if (!error.holder.empty()) co_return error;
  proto::GetFileRequest request;
  request.set_inode(inode.value);
  request.set_limit(1);
  request.set_ended_generation(generation.value);
  auto file = co_await master->Read<proto::GetFileResponse>(proto::GET_FILE, request, env->Now() + kExplainTimeout);
  if (file) {
    if (error.mark == 0) error.mark = file->status().generation();
    error.holder = file->status().holder().empty() ? "nobody" : file->status().holder();
  }
  const bool removed = !file && file.error().code == Code::kNotFound;
  const std::string cause = file ? file->end_reason() : removed ? file.error().message : "";
  if (error.message.find(cause) == std::string::npos) error.message += ": " + cause;
  if (removed) {
    error.next_step = "the file was removed; look for it before you write it again";
  } else if (error.next_step.empty()) {
    error.next_step = "somebody else may have the file now; look at it before you write it again";
  }
  co_return error;
}

}  // namespace picket
