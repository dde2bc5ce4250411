// The present masters of a cluster, as a process has learned them, and the files in which it keeps them.
//
// Every MasterChannel of the Env tries these addresses besides its own, and reports what an active master lists. A list
// replaces the known one only if it is of the same cluster and of no earlier term (I295). Runs on one executor.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"

namespace picket {

class MasterChannel;

// In a credentials directory, a chunkserver's data directory or a gateway's state directory.
inline constexpr char kKnownMastersFile[] = "known_masters";

struct MasterSet {
  // Nothing if the text is damaged.
  static std::optional<MasterSet> Parse(std::string_view text);
  std::string Format() const;
  bool Supersedes(const MasterSet& other) const;
  // `masters` and `configured`.
  std::vector<Endpoint> AllAddresses() const;
  bool operator==(const MasterSet&) const = default;

  std::string cluster = {};
  uint64_t timeline = 0;
  uint32_t epoch = 0;
  std::vector<Endpoint> masters = {};     // empty as long as there has only been a single master
  std::vector<Endpoint> configured = {};  // addresses by which programs have named this cluster
};

class KnownMasters : public std::enable_shared_from_this<KnownMasters> {
 public:
  static constexpr Nanos kRefreshPeriod = 10s;

  struct Options {
    MasterList configured;
    std::vector<std::string> files = {};  // each gets a copy
    int missing_directories = 0;          // so many levels above a file are created if need be
  };
  // Makes one and gives it to the Env.
  static KnownMasters& Install(Env& env, Options options);
  KnownMasters(Env& env, Options options) : env_(env), options_(std::move(options)), saved_(env) {}

  // Begins with a list from an earlier run. The first master that answers at a configured address may still show that
  // another cluster is meant now.
  void Restore(MasterSet stored);
  // Restores the newest file that has one of the configured addresses.
  Task<> Load();
  // What the active master at `from` lists. It is saved in the background.
  void Learn(MasterSet listed, const Endpoint& from);
  // Waits a short while until that is done.
  Task<> Flush();

  const MasterSet& set() const { return set_; }
  // Rises with each change of set().
  uint64_t version() const { return version_; }

 private:
  static Task<> Save(std::shared_ptr<KnownMasters> self);
  Task<Status> SaveTo(std::string path, MasterSet set);

  Env& env_;
  const Options options_;
  MasterSet set_;
  uint64_t version_ = 0;
  bool confirmed_ = false;  // a master of set_.cluster has answered
  bool unsaved_ = false;
  bool saving_ = false;
  std::optional<Mono> failed_at_;
  Signal saved_;
};

// Asks for the list every kRefreshPeriod, for ever. The channel must live as long as the Env.
Task<> RefreshMasters(Env* env, MasterChannel* channel);

}  // namespace picket
