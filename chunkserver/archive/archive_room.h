// Room on a disk for the metadata archive. The newest log segment has space preallocated behind its end, which other
// software cannot take. So the log goes on when that software has filled the disk (I1131).
//
// 1. Beyond that spare room, the archive leaves a quarter of the server's `reserve` free.
// 2. The spare room is given back only for the moment in which it moves to another file.
// 3. A base may use up to half of it, so that a small one succeeds and a large one does not stop the log.
// Runs on the chunkserver's executor. The caller allows one write at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/env/fs.h"

namespace picket::cs {

class ArchiveRoom {
 public:
  static constexpr uint64_t kLeastSpare = 1 << 20;
  static constexpr uint64_t kMostSpare = 16 << 20;

  struct Write {
    std::string dir;  // of the disk
    std::string path;
    bool is_log = false;
    uint64_t size = 0;
    std::string newest_log;  // that exists; empty if there is none
  };

  ArchiveRoom(Fs& fs, uint64_t reserve_bytes) : fs_(fs), keep_free_(reserve_bytes / 4) {}

  // kNoSpace. Otherwise End must follow.
  Task<Status> Begin(Write write);
  Task<> End(Write write, Status outcome);

 private:
  // Sets what is preallocated behind the file's end.
  Task<Status> Preallocate(std::string path, uint64_t bytes);

  Fs& fs_;
  const uint64_t keep_free_;
  std::string holder_;            // the segment that has the spare room; empty while that moves
  std::optional<uint64_t> left_;  // of the spare room; unknown after a start
};

}  // namespace picket::cs
