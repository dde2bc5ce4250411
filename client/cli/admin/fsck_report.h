// What `picket fsck` has found: the running totals, the files that it names, and the summary, whose first and last
// lines are those that scripts know from hdfs fsck.
#pragma once

#include <string>
#include <vector>

#include "client/cli/output/exit_code.h"
#include "client/cli/output/output.h"
#include "picket/client.h"

namespace picket::cli {

// A file of which nobody has some bytes.
struct DamagedFile {
  struct Part {
    uint64_t chunk = 0;
    uint64_t offset = 0;  // in the file
    uint64_t length = 0;
    client::Health health = client::Health::kLost;
  };
  std::string path;
  uint64_t inode = 0;
  uint64_t length = 0;
  std::vector<Part> parts;  // kLost and kMissing ones
  std::vector<uint64_t> sought;  // their chunks and the fragments that these lack, which a quarantine may have

  // The first chunk that is lost for good; null: none is.
  const Part* Lost() const;
  uint64_t bytes(client::Health health) const;
  // "0-1048575, 4194304-5242879": the first and last byte of each run.
  std::string Ranges(client::Health health) const;
};

class FsckReport {
 public:
  struct Options {
    bool locations = false;  // of every chunk that is named
  };
  FsckReport(Output& out, bool json, Options options) : out_(out), json_(json), options_(options) {}

  void Add(client::FsckPage page);
  // Replicas in quarantine of chunks that nobody can read.
  void AddSetAside(std::vector<client::SetAside> found);
  // The summary, and for --json the whole document with `more` in it.
  void Finish(const std::string& path, Json more);

  const std::vector<DamagedFile>& damaged() const { return damaged_; }
  const std::vector<client::SetAside>& set_aside() const { return set_aside_; }
  const std::string& warning() const { return warning_; }
  // "HEALTHY", "DEGRADED", "CORRUPT"
  std::string_view Status() const;
  // Of a tree in which so many files that were damaged are there no more.
  ExitCode CodeWithout(size_t given_up) const;

 private:
  uint64_t Files(client::Health health) const { return totals_.files[static_cast<size_t>(health)]; }
  uint64_t Chunks(client::Health health) const { return totals_.chunks[static_cast<size_t>(health)]; }
  uint64_t CorruptFiles() const;
  bool IsDegraded() const;
  void NoteDamage(const client::FileCheck& file);
  void Print(const client::FileCheck& file);
  void PrintReplicas(const client::ChunkCheck& chunk);
  void PrintSummary(const std::string& path);

  Output& out_;
  const bool json_;
  const Options options_;
  client::FsckTotals totals_;
  std::string warning_;
  std::string named_;  // the last file that was
  std::vector<DamagedFile> damaged_;
  std::vector<client::SetAside> set_aside_;
  Json files_ = Json::array();
};

}  // namespace picket::cli
