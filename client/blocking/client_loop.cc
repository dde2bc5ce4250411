#include "client/blocking/client_loop.h"

namespace picket::client {
namespace {

using CopiedView = picket::Result<std::unique_ptr<FileSystem>>;

Task<CopiedView> CopyView(const FileSystem* own, const FileSystem* inherited) {
  if (inherited == nullptr) co_return nullptr;
  co_return std::make_unique<FileSystem>(own->As(inherited->call()));
}

}  // namespace

picket::Result<ClientLoop*> ClientLoop::InThisProcess() {
  if (!thread_->forked()) return this;
  if (successor_.get() == nullptr) {
    PICKET_ASSIGN(thread, thread_->InThisProcess());
    PICKET_ASSIGN(view, thread->Run<CopiedView>([this](FileSystem& own) { return CopyView(&own, view_.get()); }));
    successor_.Offer(std::make_shared<ClientLoop>(thread, std::move(view), keep_waiting_));
  }
  return successor_.get()->InThisProcess();
}

}  // namespace picket::client
