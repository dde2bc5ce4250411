#include "master/operations/watch/inode_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "common/base/mutation.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"
#include "master/operations/watch/cursor.h"
#include "proto/watch.pb.h"

namespace picket {
namespace {

// Whether the same users can reach what is below the directory.
bool GuardsAlike(const record::Inode& before, const record::Inode& after) {
  return before.mode() == after.mode() && before.owner() == after.owner() && before.group() == after.group() &&
         Namespace::IsLinkedAs(after, Namespace::ParentId(before), before.name()) &&
         before.acl().SerializeAsString() == after.acl().SerializeAsString();
}

}  // namespace

InodeLog::InodeLog(MetaStore& store) : store_(store) {
  store_.AddHook(BatchHook::kObserver, [this](Batch* batch) {
    if (!complete_after_) return;
    for (const Batch::Row& row : batch->rows()) NoteRow(row);
  });
  store_.OnFailure([this] { DropUndone(); });
}

void InodeLog::NoteRow(const Batch::Row& row) {
  const std::string_view table = std::string_view(row.key).substr(0, 1);
  if (table == keys::kInodes) {
    NoteInode(keys::LastNumber(row.key), row);
  } else if (table == keys::kDentries || table == keys::kSessions) {
    Note(LoadBigEndian64(row.key.data() + table.size()));
  } else if (table == keys::kSecurity && !PICKET_MUTANT(inode_log_users)) {
    Note(0);
  }
}

void InodeLog::NoteInode(uint64_t id, const Batch::Row& row) {
  record::Inode after;
  const bool exists = row.value && after.ParseFromString(*row.value);
  Note(id, !exists || after.trashed() || (!Namespace::IsLinked(after) && id != kRootInode.value));
  if (after.type() != kDirectoryInode || PICKET_MUTANT(inode_log_ancestors)) return;
  const auto before = store_.GetAs<record::Inode>(row.key);
  if (!before || (*before && !GuardsAlike(**before, after))) Note(0);
}

void InodeLog::Note(uint64_t inode, bool deleted) {
  const uint64_t revision = store_.next_revision();
  // A batch has several rows of the same few inodes.
  constexpr int kRecent = 4;
  auto recent = changes_.rbegin();
  for (int i = 0; i < kRecent && recent != changes_.rend() && recent->revision == revision; ++i, ++recent) {
    if (recent->inode != inode) continue;
    recent->deleted = recent->deleted || deleted;
    return;
  }
  changes_.push_back({revision, inode, deleted});
  if (changes_.size() <= kMaxChanges) return;
  complete_after_ = changes_.front().revision;
  changes_.pop_front();
}

// The revisions of a failed commit are given out again.
void InodeLog::DropUndone() {
  while (!changes_.empty() && changes_.back().revision > store_.revision()) changes_.pop_back();
  if (complete_after_) complete_after_ = std::min(*complete_after_, store_.revision());
}

Status InodeLog::Read(uint64_t revision, proto::WatchResponse* response) {
  const uint64_t complete_after = complete_after_.value_or(store_.revision());
  complete_after_ = complete_after;
  if (revision < complete_after && !PICKET_MUTANT(inode_log_complete)) {
    return Fail(Error(Code::kCompacted, fmt::format("the watch of all inodes is at revision {}, but only the changes "
                                                    "after revision {} are kept",
                                                    revision, complete_after))
                    .WithTokens(revision, complete_after)
                    .WithNextStep(std::string(kStartWatchAgain)));
  }
  std::map<uint64_t, std::pair<proto::WatchEvent*, uint64_t>> events;  // with the revision that was counted last
  for (auto change = changes_.rbegin(); change != changes_.rend() && change->revision > revision; ++change) {
    auto& [event, counted] = events[change->inode];
    if (event == nullptr) {
      event = response->add_events();
      event->set_kind(proto::WatchEvent::ATTRIBUTES);
      event->set_inode(change->inode);
      event->set_revision(change->revision);
    }
    if (change->deleted) event->set_kind(proto::WatchEvent::DELETE);
    if (std::exchange(counted, change->revision) != change->revision) {
      event->set_revision_count(event->revision_count() + 1);
    }
  }
  return {};
}

}  // namespace picket
