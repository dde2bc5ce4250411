#include "picket/cancellation.h"

#include "client/blocking/loop_thread.h"
#include "client/core/session/requester.h"

namespace picket::client {
namespace {

thread_local Requester* requester_of_thread = nullptr;

}  // namespace

Cancellation::Cancellation() : requester_(std::make_shared<InterruptibleRequester>()) {}

void Cancellation::Enter() const { requester_of_thread = requester_.get(); }
void Cancellation::Exit() { requester_of_thread = nullptr; }
void Cancellation::Cancel() const { requester_->Leave(); }

Requester* RequesterOfThisThread() { return requester_of_thread; }

}  // namespace picket::client
