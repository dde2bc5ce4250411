// What mutations need in order to refuse a change that a later one has overtaken
// (master/writing/files/overtaken_changes.h). Each answer holds until the next suspension. Runs on the master's
// executor.
#pragma once

#include <cstdint>

#include "common/base/error.h"
#include "master/metadata/store/meta_store.h"
#include "proto/common.pb.h"
#include "proto/rpc.pb.h"

namespace picket {

class OrderFence {
 public:
  using Request = google::protobuf::MessageLite;  // of the method's type
  virtual ~OrderFence() = default;

  // kOvertaken (I600), with a new ticket as its token and the durable revision as its mark.
  // With the detail kOverwritten, the refusal must wait until all that is staged is durable.
  virtual Status Check(proto::Method method, const Request& request, const proto::MutationId& mutation) = 0;
  // For a request that has ended without an event. Adds one, so that it still overtakes earlier requests (I601).
  virtual void NoteSilent(proto::Method method, const Request& request, Batch* batch) const = 0;
  // The change is about to be staged, in the same turn as its Check.
  virtual void NoteMade(const proto::MutationId& mutation) = 0;
  // A number that orders this moment among the changes of this activation.
  virtual uint64_t IssueTicket() = 0;
};

}  // namespace picket
