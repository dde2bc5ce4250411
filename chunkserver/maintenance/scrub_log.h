// What the scrubber must remember over restarts: how far its pass is, and what was found. Pure.
//
// The file holds a magic, a checksum, and a record::Scrub (docs/formats/chunkserver.md). Nothing depends on it but work that
// would be done twice: one that does not read is begun anew.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/task.h"
#include "proto/scrub.pb.h"
#include "proto/scrub_record.pb.h"

namespace picket::cs {

class ScrubLog {
 public:
  // kCorrupt.
  static Result<ScrubLog> Decode(std::string_view bytes);
  std::string Encode() const;

  record::Scrub& now() { return record_; }
  const record::Scrub& now() const { return record_; }
  bool under_way() const { return record_.pass_began_ns() != 0; }

  void Begin(int64_t wall_ns, bool hurried);
  void End(int64_t wall_ns);
  // Everything up to the chunk is read.
  void Passed(ChunkId chunk);

  // False when it is known, and not healed yet. `directory`: the data directory that is to blame, if any.
  bool Found(ChunkId chunk, std::string what, int64_t wall_ns, const std::string& directory = "");
  void Healed(ChunkId chunk, std::string by, int64_t wall_ns);
  // Not healed, in the order of finding.
  std::vector<ChunkId> Open() const;
  void Report(proto::ScrubStatus* status) const;
  // The findings in that directory since then, healed or not.
  proto::Space::Damage DamageIn(const std::string& directory, int64_t since_ns) const;

  // The oldest that has healed goes first, then the oldest.
  static constexpr int kMaxFindings = 1000;

 private:
  record::Scrub::Finding* FindOpen(ChunkId chunk);

  record::Scrub record_;
};

// At which rate `left` bytes are read so that they end in time: never above `limit` (0: none), and never at a stop.
uint64_t ScrubRate(uint64_t left, Nanos time_left, uint64_t limit);

}  // namespace picket::cs
