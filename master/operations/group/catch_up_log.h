// The log entries that follow a member's copy of the metadata. A large copy takes so long that the journal is trimmed
// past it, so the active master keeps those entries in a temporary file until the member has had time to fetch them.
//
// Nothing depends on the file: if it cannot be written or grows too large, it is dropped, and the member makes another
// copy. Runs on the master's executor.
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "common/env/env.h"
#include "common/identity/cluster_secret.h"
#include "master/metadata/store/meta_store.h"
#include "proto/group.pb.h"

namespace picket {

// Shows that a serialised LogEntries comes from a master of that group.
std::string LogEntriesMac(const ClusterSecret& secret, const std::string& group, const std::string& entries);

class CatchUpLog {
 public:
  CatchUpLog(Env& env, const MetaStore& store, const std::string& master_dir)
      : env_(env), store_(store), path_(master_dir + "/catch-up") {}

  // A member asks for the piece of a copy at that offset. REQUIRES, for offset 0: the copy has not begun yet.
  void NoteCopying(uint64_t offset);
  // Every entry of the term, when it has become durable.
  void Add(const JournalEntry& entry);
  // Some of the entries that follow the revision. kCompacted if there are none here.
  Task<Result<proto::LogEntries>> After(uint64_t revision);

  uint64_t bytes() const { return spool_ ? spool_->written + spool_->unwritten : 0; }

  static constexpr size_t kBlockBytes = size_t{256} << 10;
  static constexpr uint64_t kMaxUnwritten = uint64_t{64} << 20;
  static constexpr uint64_t kMaxBytes = uint64_t{1} << 30;  // or the size of the copy, if that is more
  // The entries are kept for kGrace after the last request. After a copy they are also kept for kInstallFactor times
  // as long as it took, because the member must verify and install it.
  static constexpr Nanos kGrace = 2min;
  static constexpr int kInstallFactor = 5;

 private:
  struct Block {
    uint64_t last_revision = 0;
    std::string bytes;  // a LogEntries, until it is written
    uint64_t offset = 0;
    size_t size = 0;
    uint32_t crc = 0;
  };
  struct Spool {
    Mono begun;
    Mono kept_until;
    uint64_t copied = 0;
    std::shared_ptr<File> file;
    std::deque<Block> blocks;  // all but the last are complete
    size_t blocks_written = 0;
    uint64_t written = 0;
    uint64_t unwritten = 0;
  };
  Task<> Run(std::shared_ptr<Spool> spool);
  Task<Status> WriteBlocks(Spool* spool);

  Env& env_;
  const MetaStore& store_;
  const std::string path_;
  std::shared_ptr<Spool> spool_;
};

}  // namespace picket
