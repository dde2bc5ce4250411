#include "tests/sim/checkers/watch_mirror.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "proto/watch.pb.h"

namespace picket::sim {

// By their paths below `path`.
WatchMirror::Names WatchMirror::TakeTree(const std::string& path) {
  Names taken;
  if (auto top = names_.extract(path)) taken[""] = top.mapped();
  for (auto at = names_.lower_bound(path + "/"); at != names_.end() && at->first.starts_with(path + "/");) {
    taken[at->first.substr(path.size())] = at->second;
    at = names_.erase(at);
  }
  return taken;
}

std::string WatchMirror::Apply(const proto::WatchEvent& event) {
  using Event = proto::WatchEvent;
  if (event.revision() < std::exchange(revision_, event.revision())) return "it is out of order";
  if (event.path().contains("/.snapshot/")) return "";
  Names moved{{"", event.inode()}};
  if (event.kind() != Event::CREATE) {
    const auto known = names_.find(event.path());
    if (known == names_.end() || known->second != event.inode()) return "the path does not have that inode";
    if (event.kind() != Event::RENAME && event.kind() != Event::DELETE) return "";
    moved = TakeTree(event.path());
    if (event.kind() == Event::DELETE) {
      deleted_ = std::move(moved);
      return "";
    }
  } else if (!deleted_.empty() && deleted_.begin()->second == event.inode()) {
    moved = std::exchange(deleted_, {});
  }
  const std::string& path = event.kind() == Event::RENAME ? event.to() : event.path();
  if (!names_.contains(path.substr(0, std::max<size_t>(path.rfind('/'), 1)))) return "its directory is unknown";
  if (TakeTree(path).empty() == ((event.flags() & Event::OVERWRITE) != 0)) return "its overwrite flag is wrong";
  for (const auto& [below, inode] : moved) names_[path + below] = inode;
  return "";
}

Task<Result<bool>> WatchMirror::Poll(FileSystem* fs) {
  const WatchQuery request{"/", true, cursor_};
  const auto page = co_await fs->Watch(request);
  if (!page) co_return Fail(page.error());
  // Every other page is left after its first event, so that the cursors of events are used too.
  const bool whole = page->events_size() < 2 || page->revision() % 2 == 0;
  for (const proto::WatchEvent& event : page->events()) {
    if (const std::string wrong = Apply(event); !wrong.empty()) {
      world_->Fail("watch", fmt::format("{}: {}", event.ShortDebugString(), wrong));
    }
    if (!whole) break;
  }
  cursor_ = whole ? page->cursor() : page->events(0).cursor();
  co_return !page->events().empty() || page->revision() < page->newest_revision();
}

Task<> WatchMirror::Verify(FileSystem* fs) {
  // Something that is still under way may change a name during the listing, which is then repeated.
  Names listed;
  for (;;) {
    const auto changed = co_await Poll(fs);
    if (!changed) co_return world_->Fail("watch", changed.error().ToString());
    if (*changed) listed.clear();
    if (*changed) continue;
    if (!listed.empty()) break;
    listed["/"] = 1;
    // Directories, each with the last name that was listed in it.
    std::vector<std::pair<std::string, std::string>> left{{"", ""}};
    while (!left.empty()) {
      const std::string directory = left.back().first;
      const auto page = co_await fs->List(directory + "/", left.back().second, 0);
      left.pop_back();
      if (!page) continue;  // it shows as a difference, unless an event explains it
      if (page->more()) left.emplace_back(directory, page->entries().rbegin()->name());
      for (const proto::FileStatus& entry : page->entries()) {
        listed[directory + "/" + entry.name()] = entry.inode();
        if (entry.type() == proto::DIRECTORY) left.emplace_back(directory + "/" + entry.name(), "");
      }
    }
  }
  const auto [mirrored, real] = std::ranges::mismatch(names_, listed);
  if (mirrored == names_.end() && real == listed.end()) co_return;
  world_->Fail("watch", fmt::format("the events lead to {} where the listing has {}",
                                    mirrored == names_.end() ? "nothing" : mirrored->first,
                                    real == listed.end() ? "nothing" : real->first));
}

}  // namespace picket::sim
