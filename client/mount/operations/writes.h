// Admits writes to a node's buffer, from where WriteBack takes them on.
//
// A write returns once its bytes are buffered under an open session. Accepted bytes are never dropped for a temporary
// cause such as a full quota (I396), so a write that would exceed a quota is refused before it is accepted (I940).
#pragma once

#include "client/mount/operations/sessions.h"
#include "client/mount/operations/write_back.h"
#include "client/mount/state/handles.h"

namespace picket::mount {

Status CheckFileEnd(uint64_t offset, uint64_t size);

class Writes {
 public:
  Writes(Env& env, const Options& options, Counters& counters, Fence& fence, Revalidation& revalidation,
         Sessions& sessions, Room& room, WriteBack& write_back)
      : env_(env),
        options_(options),
        counters_(counters),
        fence_(fence),
        revalidation_(revalidation),
        sessions_(sessions),
        room_(room),
        write_back_(write_back) {}

  Task<Status> Write(Caller caller, HandleRef handle, uint64_t offset, Buffer bytes, WriteFlags flags);
  // Call it before an open for reading and writing. Dirty pages are written back only under the locks that all such
  // handles share, so a handle with fewer locks could make that fail in a guarded tree. So the open of such a handle
  // asks the master at once whether its caller may write.
  Task<Status> CheckMayMap(Caller caller, NodeRef node);

  // Gives the node a session under exactly the caller's locks (I712). REQUIRES: the node's session_turn.
  Task<Status> OpenInTurn(Caller caller, NodeRef node, bool for_pages = false);
  // Returns when the node has a session with room in its buffer.
  Task<Status> Admit(Caller caller, NodeRef node, bool for_pages = false);
  // The same, and the cluster has room for the write. Returns its offset.
  Task<Result<uint64_t>> AdmitWrite(Caller caller, NodeRef node, uint64_t offset, uint64_t size, bool append = false);
  // Takes a write that AdmitWrite has just admitted, or would admit.
  void Accept(const NodeRef& node, uint64_t offset, Buffer bytes);

 private:
  static constexpr size_t kMaxRefusedFiles = 64;  // beyond them no file grows

  // No program would see the error of a mapping's write-back. So it is not checked against quotas, and waits for a
  // session.
  Task<Result<uint64_t>> AdmitPages(Caller caller, NodeRef node, uint64_t offset, uint64_t size);
  // A file whose refused bytes must be stored before this one may grow to `end`, or null.
  NodeRef RefusedBefore(const NodeRef& node, uint64_t end) const;
  // Tries once more to store the node's refused bytes. Success means that the caller should look again.
  Task<Status> AwaitRoom(NodeRef refused);
  Task<> ShowToReaders(HandleRef handle, uint64_t offset, uint64_t size, bool misplaced);

  Env& env_;
  const Options& options_;
  Counters& counters_;
  Fence& fence_;
  Revalidation& revalidation_;
  Sessions& sessions_;
  Room& room_;
  WriteBack& write_back_;
};

}  // namespace picket::mount
