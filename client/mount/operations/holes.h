// fallocate(2): punches holes, and fills them to reserve room. Both write zeros, which take no space on a chunkserver,
// and become durable as other writes do.
#pragma once

#include "client/mount/operations/writes.h"

namespace picket::mount {

class Holes {
 public:
  Holes(Env& env, Room& room, WriteSteps& steps, WriteBack& write_back, Writes& writes)
      : env_(env), room_(room), steps_(steps), write_back_(write_back), writes_(writes) {}

  // Zeros replace what the file's chunks hold of the range.
  Task<Status> Punch(Caller caller, HandleRef handle, uint64_t begin, uint64_t end);
  // In a volume: the range counts towards its size, so that writes there cannot fail.
  Task<Status> Reserve(Caller caller, HandleRef handle, uint64_t begin, uint64_t end);

 private:
  Task<Status> WriteZeros(Caller caller, HandleRef handle, uint64_t begin, uint64_t end);
  Task<Status> Fill(Caller caller, NodeRef node, uint64_t begin, uint64_t end);
  // Makes the chunk of the byte before `end` reach that far. The master has `stored` bytes of it.
  void FillTo(const NodeRef& node, uint64_t end, uint64_t stored);

  Env& env_;
  Room& room_;
  WriteSteps& steps_;
  WriteBack& write_back_;
  Writes& writes_;
};

}  // namespace picket::mount
