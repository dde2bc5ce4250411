#include "master/operations/watch/parked_watches.h"

#include <algorithm>

namespace picket {
namespace {

std::string WithFinalSlash(std::string_view path) { return path == "/" ? "/" : std::string(path) + '/'; }

}  // namespace

ParkedWatches::Watch::Watch(ParkedWatches& parked, const Path& path, bool recursive)
    : woken(parked.env_),
      index(recursive ? parked.trees_ : parked.directories_),
      place(index->emplace(WithFinalSlash(path.Absolute()), this)) {}

ParkedWatches::Watch::~Watch() {
  if (!quiet_until) index->erase(place);
}

ParkedWatches::ParkedWatches(Env& env, MetaStore& store) : env_(env), store_(store) {
  store_.AddHook(BatchHook::kObserver, [this](Batch* batch) { Match(batch->events().bytes()); });
}

void ParkedWatches::Match(std::string_view events) {
  std::string path;
  while (!events.empty() && !(trees_->empty() && directories_->empty())) {
    NamespaceEvent event;
    if (!TakeEvent(&events, &event, &path)) return WakeAtAndBelow("/");
    if (event.kind == EventKind::kSilent) continue;
    WakeFor(path);
    if (event.kind == EventKind::kRename) WakeFor(event.detail);
  }
}

void ParkedWatches::WakeFor(std::string_view path) {
  // A change of a directory above a watch may move its path, or take its user's rights away.
  WakeAtAndBelow(WithFinalSlash(path));
  const std::string_view parent = path.substr(0, path.rfind('/') + 1);
  for (auto [it, end] = directories_->equal_range(parent); it != end;) it = Wake(it);
  WakeTreesAbove(parent);
}

void ParkedWatches::WakeAtAndBelow(std::string_view path) {
  for (ByPath* const index : {trees_.get(), directories_.get()}) {
    for (auto it = index->lower_bound(path); it != index->end() && it->first.starts_with(path);) it = Wake(it);
  }
}

// A key that is a prefix of `path` is also a prefix of every key that sorts between the two.
void ParkedWatches::WakeTreesAbove(std::string_view path) {
  for (auto it = trees_->upper_bound(path); it != trees_->begin(); it = trees_->upper_bound(path)) {
    --it;
    path = {path.begin(), std::ranges::mismatch(path, it->first).in1};
    if (path == it->first) Wake(it);
  }
}

ParkedWatches::ByPath::iterator ParkedWatches::Wake(ByPath::iterator place) {
  Watch& watch = *place->second;
  watch.quiet_until = store_.revision();
  watch.woken.NotifyAll();
  return watch.index->erase(place);
}

}  // namespace picket
