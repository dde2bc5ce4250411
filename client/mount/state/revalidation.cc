#include "client/mount/state/revalidation.h"

#include <algorithm>

#include "client/core/read/file_reader.h"
#include "common/base/mutation.h"

namespace picket::mount {

Task<Status> Revalidation::Adopt(UserRef user, NodeRef node, Task<Answer<proto::FileStatus>> question) {
  auto [status, as_of] = co_await std::move(question);
  const bool open = node->active && node->active->handles > 0;
  if (!status && (open || status.error().code == Code::kNotFound) && !node->in_snapshot()) {
    // A file may be readable although its path is not: in the trash, replaced, or below a closed directory.
    auto file = co_await AskByInode(user, node);
    if (file) status = std::move(*file->mutable_status());
  }
  if (!status) co_return FailOfNode(std::move(status).error());
  if (status->inode() != node->key.first || status->as_of() != node->status.as_of()) {
    co_return Stale("the snapshot has been replaced");
  }
  nodes_.Update(*node, std::move(*status), as_of);
  if (node->written_elsewhere()) co_await Measure(std::move(user), node);
  co_return Status();
}

Task<Result<proto::GetFileResponse>> Revalidation::AskByInode(UserRef user, NodeRef node) {
  const Client client = attachment_.As(user);
  proto::GetFileRequest request;
  request.set_inode(node->key.first);
  request.set_limit(1);
  co_return co_await client->Ask<proto::GetFileResponse>(proto::GET_FILE, request);
}

Task<> Revalidation::Measure(UserRef user, NodeRef node) {
  const uint64_t generation = node->status.generation();
  FileReader file(env_, attachment_.As(user)->chunks(), node->status);
  const auto length = co_await file.Length();
  if (length && node->status.generation() == generation)
    node->readable_length = std::max(node->readable_length, *length);
}

Task<> Revalidation::Revalidate(UserRef user, NodeRef node, uint64_t revision) {
  if (node->written_elsewhere()) {
    // Another client's writes and pipeline changes do not show in the status, so assume that both have happened.
    ++node->content_changes;
    node->locations_from = std::max(node->locations_from, revision);
    co_await Measure(std::move(user), node);
  }
  co_await DropStalePages(node);
}

Task<> Revalidation::DropStalePages(NodeRef node) {
  while (!node->PagesAreCurrent() && !node->failure) {
    const ContentVersion content = node->content();
    const bool changing = node->written_elsewhere();
    const uint64_t refused_writes = node->refused_writes;
    // An invalidation first writes dirty pages back, and that is refused if `cached` is unset. So it stays set if the
    // only reason to drop the pages is a failed write.
    if (!node->PagesMissNothing()) node->cached.reset();
    if (node->may_have_pages || node->kernel_length != node->length()) co_await Invalidate(node->id, 0, 0);
    node->dropped_writes = std::max(node->dropped_writes, refused_writes);
    if (changing) co_return;
    if (node->content() == content) node->cached = content;
  }
}

void Revalidation::DropRefusedWrite(const NodeRef& node) {
  if (PICKET_MUTANT(mount_drops_refused_write)) return;
  ++node->refused_writes;
  node->may_have_pages = true;
  kernel_.InvalidateNode(node->id, 0, 0, nullptr);  // also of a dead node, which others may still read
  env_.Spawn(DropStalePages(node));
}

Task<> Revalidation::Invalidate(NodeId node, int64_t offset, int64_t length) {
  const auto done = std::make_shared<OneShot<>>(env_);
  kernel_.InvalidateNode(node, offset, length, [done] { done->Set(); });
  co_await done->Wait();
}

Task<Status> Revalidation::CheckRights(UserRef user, NodeRef node, uint32_t rights) {
  if (attachment_.in_volume()) co_return Status();  // the kernel has checked them
  const proto::FileStatus& status = node->status;
  if (status.owner() == attachment_.NameOf(user) && (status.mode() >> 6 & rights) == rights) co_return Status();
  const Client client = attachment_.As(user);
  const Status allowed = co_await client->Access(node->Path(), rights);
  if (!allowed) co_return FailOfNode(allowed.error());
  co_return Status();
}

}  // namespace picket::mount
