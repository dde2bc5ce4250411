// The watches that have read all events and wait for the next one. Each new event is looked up once among their paths,
// so a watch costs nothing while the changes are elsewhere. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/env/sync.h"
#include "master/metadata/namespace/path.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

class ParkedWatches {
 public:
  struct Watch;
  using ByPath = std::multimap<std::string, Watch*, std::less<>>;  // each path ends with a slash

  // Parked from its construction until an event may concern it.
  struct Watch {
    Watch(ParkedWatches& parked, const Path& path, bool recursive);
    ~Watch();
    Watch(const Watch&) = delete;

    Signal woken;
    std::optional<uint64_t> quiet_until;  // set when it is woken: no event up to this revision concerns it
    const std::shared_ptr<ByPath> index;
    const ByPath::iterator place;
  };

  ParkedWatches(Env& env, MetaStore& store);
  ParkedWatches(const ParkedWatches&) = delete;

 private:
  void Match(std::string_view events);
  void WakeFor(std::string_view path);
  // The paths of these two end with a slash.
  void WakeAtAndBelow(std::string_view path);
  void WakeTreesAbove(std::string_view path);
  ByPath::iterator Wake(ByPath::iterator place);

  Env& env_;
  MetaStore& store_;
  const std::shared_ptr<ByPath> trees_ = std::make_shared<ByPath>();  // recursive watches
  const std::shared_ptr<ByPath> directories_ = std::make_shared<ByPath>();
};

}  // namespace picket
