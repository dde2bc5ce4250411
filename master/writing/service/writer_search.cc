#include "master/writing/service/writer_search.h"

#include "master/metadata/store/keys.h"

namespace picket {

void WriterSearch::Restart() {
  after_ = InodeId();
  scanned_ = false;
  due_.clear();
  found_.clear();
}

void WriterSearch::Observe(const Batch& batch) {
  Subtree tree(names_, top_);
  for (const Batch::Row& row : batch.rows()) {
    const bool is_inode = row.key.starts_with(keys::kInodes);
    if (!is_inode && !row.key.starts_with(keys::kSessions)) continue;
    const InodeId id(keys::LastNumber(row.key));
    if (!is_inode || sessions_.IsOpen(id)) {
      due_.insert(id);
    } else if (row.value && !NoteInode(id, *row.value, &tree)) {
      Restart();
    }
  }
}

Status WriterSearch::NoteInode(InodeId id, const std::string& row, Subtree* tree) {
  record::Inode after;
  if (!after.ParseFromString(row)) return Fail(Code::kCorrupt, "an inode does not parse");
  if (after.type() != kDirectoryInode || id == top_) return {};
  const auto before = names_.Get(id);
  if (!before) return before.error().code == Code::kNotFound ? Status() : Fail(before.error());
  const InodeId parent = Namespace::ParentId(after);
  if (parent == Namespace::ParentId(before->inode)) return {};
  // A parent that this batch creates cannot be read yet. That is an error, and so a new start.
  if (parent) PICKET_TRY(names_.Get(parent));
  PICKET_ASSIGN(was_within, tree->Contains(id));
  PICKET_ASSIGN(is_within, tree->Contains(parent));
  if (is_within && !was_within) Restart();
  if (was_within && !is_within) due_.merge(std::exchange(found_, {}));
  return {};
}

Result<bool> WriterSearch::Step(InodeId top) {
  constexpr size_t kPage = 64;
  if (std::exchange(top_, top) != top) Restart();
  Subtree tree(names_, top);
  size_t work = 0;
  const auto has_time = [&] { return work + (kReadCost * tree.inodes_read()) < kWorkPerStep; };
  const auto is_ready = [this](const SessionTable::Session& session) {
    return !wanted_(session) || names_.link_paths().PrepareSome(session.inode);
  };
  while (!scanned_) {
    const auto page = sessions_.List(after_, kPage);
    for (const SessionTable::Session& session : page) {
      if (!has_time() || !is_ready(session)) return false;
      PICKET_TRY(Examine(session, &tree, &work));
      after_ = session.inode;
    }
    scanned_ = page.size() < kPage;
  }
  for (; !due_.empty() && has_time(); due_.erase(due_.begin())) {
    found_.erase(*due_.begin());
    ++work;
    const auto session = sessions_.Find(*due_.begin());
    if (session && !is_ready(*session)) return false;
    if (session) PICKET_TRY(Examine(*session, &tree, &work));
  }
  return due_.empty();
}

Status WriterSearch::Examine(const SessionTable::Session& session, Subtree* tree, size_t* work) {
  ++*work;
  if (!wanted_(session)) return {};
  *work += kReadCost;
  auto file = names_.Get(session.inode);
  if (!file) return file.error().code == Code::kNotFound ? Status() : Fail(file.error());
  for (int index = 0; index <= file->inode.other_names_size(); ++index) {
    Namespace::SelectName(&*file, index);
    PICKET_ASSIGN(within, tree->Contains(Namespace::ParentId(file->inode)));
    if (within) found_.insert(session.inode);
  }
  return {};
}

}  // namespace picket
