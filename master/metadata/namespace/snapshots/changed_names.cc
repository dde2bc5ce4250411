#include "master/metadata/namespace/snapshots/changed_names.h"

#include <algorithm>
#include <vector>

#include "common/env/step_pacer.h"
#include "master/metadata/store/keys.h"

namespace picket {

std::optional<std::string> ChangedNames::Next(InodeId directory, const std::string& after) const {
  const auto next = names_.upper_bound({directory, after});
  if (next == names_.end() || next->first != directory) return std::nullopt;
  return next->second;
}

Task<Status> ChangeFinder::AddWaysTo(std::vector<InodeId> left, uint64_t as_of, std::set<InodeId>* added,
                                     ChangedNames* changed) const {
  for (StepPacer pacer(env_); !left.empty() && std::max(changed->names_.size(), added->size()) <= kMaxNames;) {
    std::vector<InodeId> ids;
    for (; !left.empty() && ids.size() < StepPacer::kItems; left.pop_back()) {
      if (added->insert(left.back()).second) ids.push_back(left.back());
    }
    co_await pacer.Pace(ids.size());
    std::vector<Result<Entry>> entries;
    co_await store_.ReadWithoutWaiting([&] {
      entries.clear();
      for (const InodeId id : ids) entries.push_back(names_.Get(id, as_of));
    });
    for (Result<Entry>& entry : entries) {
      if (!entry && entry.error().code == Code::kNotFound) continue;
      if (!entry) co_return Fail(entry.error());
      for (int index = 0; Namespace::IsLinked(entry->inode) && index <= entry->inode.other_names_size(); ++index) {
        Namespace::SelectName(&*entry, index);
        changed->names_.emplace(Namespace::ParentId(entry->inode), entry->inode.name());
        left.push_back(Namespace::ParentId(entry->inode));
      }
    }
  }
  co_return Status();
}

Task<Result<std::shared_ptr<const ChangedNames>>> ChangeFinder::Search(uint64_t earlier, uint64_t later) {
  constexpr size_t kStep = 512;
  auto changed = std::make_shared<ChangedNames>();
  std::set<InodeId> added;
  for (std::string after;; co_await env_.Sleep(0ns)) {
    std::vector<std::string> images;
    Status scanned;
    co_await store_.ReadWithoutWaiting([&] {
      images.clear();
      scanned = store_.Scan(keys::kImages, after, kStep,
                            [&images](std::string_view key, std::string_view) { images.emplace_back(key); });
    });
    PICKET_CO_TRY(scanned);
    std::vector<InodeId> ids;
    for (const std::string& image : images) {
      const uint64_t revision = keys::LastNumber(image);
      if (revision <= earlier || (later != kNow && revision > later)) continue;
      // Every row of the tree has an inode after its table's letter: its own, or that of its directory.
      const std::string_view key = keys::ImageOf(image);
      const InodeId id(LoadBigEndian64(&key[keys::kInodes.size()]));
      if (key.starts_with(keys::kDentries)) changed->names_.emplace(id, keys::DentryName(key));
      ids.push_back(id);
    }
    PICKET_CO_TRY(co_await AddWaysTo(std::move(ids), earlier, &added, changed.get()));
    if (std::max(changed->names_.size(), added.size()) > kMaxNames) co_return nullptr;
    if (images.size() < kStep) co_return changed;
    after = images.back();
  }
}

Task<Result<std::shared_ptr<const ChangedNames>>> ChangeFinder::Find(uint64_t earlier, uint64_t later,
                                                                     bool first_page) {
  const std::pair states(earlier, later);
  const auto known = std::ranges::find(remembered_, states, &Found::states);
  if (known != remembered_.end() && (later != kNow || !first_page)) co_return known->names;
  auto names = co_await Search(earlier, later);
  if (!names) co_return names;
  std::erase_if(remembered_, [&states](const Found& found) { return found.states == states; });
  remembered_.push_front({states, *names});
  if (remembered_.size() > kRemembered) remembered_.pop_back();
  co_return names;
}

}  // namespace picket
