#include "master/metadata/namespace/tree_walk.h"

#include <algorithm>
#include <utility>

namespace picket {

Status TreeWalk::Begin(const Resolved& top) {
  PICKET_TRY(top.CheckExists());
  top_ = Item{top.path, *top.target};
  return {};
}

Status TreeWalk::BeginAfter(const Resolved& top, const Path& last) {
  Result<std::optional<Entry>> entry = top.target;
  entered_ = last;
  entered_.set_anchor(top.path.anchor());
  for (size_t depth = top.path.names().size(); *entry && (*entry)->is_directory(); ++depth) {
    if (may_list_ && !may_list_(**entry)) break;
    Level level{depth, **entry, {}, {}, 0, false};
    if (depth == last.names().size()) {
      levels_.push_back(std::move(level));  // its entries come next
      break;
    }
    const std::string& name = last.names()[depth];
    level.last = name;
    entry = names_.Lookup(level.directory, name);
    levels_.push_back(std::move(level));
    if (!entry) return Fail(entry.error());
  }
  return {};
}

TreeWalk::Item TreeWalk::Enter(Item item) {
  if (!item.entry.is_directory()) return item;
  entered_ = item.path;
  levels_.push_back(Level{entered_.names().size(), item.entry, {}, {}, 0, may_list_ && !may_list_(item.entry)});
  return item;
}

void TreeWalk::Level::SetPage(std::vector<Entry> entries) {
  end = entries.size() < kPage;
  if (!entries.empty()) last = entries.back().inode.name();
  page = std::move(entries);
  next = 0;
}

Task<Result<std::optional<TreeWalk::Item>>> TreeWalk::NextInSteps(Deadline* caller) {
  while (!levels_.empty()) {
    Level& level = levels_.back();
    if (level.next < level.page.size()) break;
    if (level.end) {
      levels_.pop_back();
      continue;
    }
    auto page = co_await names_.ListInSteps(level.directory, level.last, kPage, caller);
    if (!page) co_return Fail(page.error());
    level.SetPage(std::move(*page));
  }
  co_return Next();
}

Task<bool> TreeWalk::Preload(std::function<void(const Entry&)> touch, Deadline* caller) const {
  const auto has_more = [](const Level& level) { return level.next < level.page.size() || !level.end; };
  const auto level = std::find_if(levels_.rbegin(), levels_.rend(), has_more);
  if (level == levels_.rend() || level->next < level->page.size() || !names_.store().ReadsAreSlow()) co_return false;
  const auto read = [&] {
    const auto page = names_.ListPage(level->directory, level->last, kPage);
    if (page && touch) std::ranges::for_each(page->entries, touch);
  };
  co_await names_.store().ReadWithoutWaiting(read, caller);
  co_return true;
}

Result<std::optional<TreeWalk::Item>> TreeWalk::Next() {
  if (top_) return Enter(*std::exchange(top_, std::nullopt));
  while (!levels_.empty()) {
    Level& level = levels_.back();
    if (level.next == level.page.size()) {
      if (level.end) {
        levels_.pop_back();
        continue;
      }
      auto page = names_.List(level.directory, level.last, kPage);
      if (!page) return Fail(page.error());
      level.SetPage(std::move(*page));
      continue;
    }
    const Entry& listed = level.page[level.next++];
    // The caller may have waited since the page was read.
    auto entry = listed.as_of == kNow ? names_.Get(listed.id) : Result<Entry>(listed);
    if (!entry && entry.error().code == Code::kNotFound) continue;
    if (!entry) return Fail(entry.error());
    const bool moved = !Namespace::SelectName(&*entry, level.directory.id, listed.inode.name());
    if (moved && listed.as_of == kNow) continue;
    if (entered_.names().size() > level.depth) entered_ = entered_.Prefix(level.depth);
    Path path = entered_.Child(entry->inode.name());
    return Enter(Item{std::move(path), std::move(*entry)});
  }
  return std::optional<Item>();
}

}  // namespace picket
