// A backup of the metadata, as bytes (docs/formats/master.md): pages of rows, and a manifest that vouches for them. Pure.
//
// 1. Each page bears the CRC32C of its rows, chained to the page before: one that is damaged, lost or out of its place is
//    found there.
// 2. The manifest says whose metadata they are, as of when, and how much there is, and is signed with the cluster's
//    secret: a backup that was cut short, mixed with another or changed is refused, and so is the wrong secret.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/identity/cluster_secret.h"

namespace picket {

inline constexpr std::string_view kBackupManifest = "manifest";
// In the same directory: the pages.
std::string BackupRowsFile(uint64_t backup);

struct BackupManifest {
  std::string cluster;
  uint64_t backup = 0;      // its number, random
  Epoch epoch;              // of the master that made it
  uint64_t revision = 0;    // of the newest batch in it
  uint64_t inodes = 0;
  uint64_t rows = 0;
  uint64_t bytes = 0;       // of all pages
  uint32_t crc = 0;         // of the last page, and so of all
  int64_t made_ns = 0;      // wall clock
  int64_t running_ns = 0;   // the same moment in the running time of the AgeClock; made_ns before format 9
};
std::string FormatManifest(const BackupManifest& manifest, const ClusterSecret& secret);
// kCorrupt: not a manifest. kUnsupported: of a newer format. kWrongCluster: another cluster's, or not signed with that
// secret. `where` is for messages.
Result<BackupManifest> ParseManifest(std::string_view text, const ClusterSecret& secret, const std::string& where);

// Rows on their way into pages, or out of them.
class BackupPages {
 public:
  void Add(std::string_view key, std::string_view value);
  size_t size() const { return rows_.size(); }
  // What was added since the last one, as a page.
  std::string Take();

  uint64_t rows() const { return count_; }
  uint64_t bytes() const { return bytes_; }
  uint32_t crc() const { return crc_; }

  static constexpr size_t kHeader = 8;                // size of the rows, CRC
  static constexpr size_t kMaxPage = uint64_t{64} << 20;  // with its largest row
  // How many bytes of rows follow that header; kCorrupt when that can't be.
  static Result<size_t> RowBytes(std::string_view header);
  // Checks a page that follows those before it, and counts it.
  Status Check(std::string_view header, std::string_view rows);
  // Takes the first row off `rows`; kCorrupt when there is no whole one.
  static Status TakeRow(std::string_view* rows, std::string_view* key, std::string_view* value);

 private:
  std::string rows_;
  uint64_t count_ = 0;
  uint64_t bytes_ = 0;
  uint32_t crc_ = 0;
};

}  // namespace picket
