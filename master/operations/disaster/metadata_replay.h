// Reads one base, from a backup or from the archive, and then as much of the archived log as follows it without a gap.
// Where one server's log is damaged or ends, another's goes on.
#pragma once

#include <string>
#include <vector>

#include "master/operations/disaster/backup_reader.h"
#include "master/operations/disaster/chunkserver_survey.h"
#include "master/operations/disaster/database_filler.h"
#include "master/operations/disaster/metadata_outline.h"

namespace picket {

struct RestoreBase {
  std::string backup;  // a directory; empty: the file of that server
  Endpoint server = {};
  ArchiveName file = {};
};

struct ReplayedMetadata {
  RestoreBase base;
  MetadataOutline outline = {};
  uint64_t base_revision = 0;
  int64_t revision_ns = 0;    // when the last revision was archived or backed up
  uint64_t log_end = 0;       // the highest revision that the archive mentions
  bool ends_cleanly = false;  // a log segment ends undamaged at the last revision
  std::vector<std::string> damage = {};
  bool interrupted = false;  // some of `damage` is only a server that did not answer
};

class MetadataReplay {
 public:
  // Without `with_log`, it reads only the base.
  MetadataReplay(Env& env, const ClusterSecret& secret, std::vector<ArchiveKey> keys, const ChunkserverSurvey& survey,
                 bool with_log)
      : env_(env), secret_(secret), keys_(std::move(keys)), survey_(survey), with_log_(with_log) {}

  // 0: no limit.
  void LimitRate(uint64_t bytes_per_second) { bytes_per_second_ = bytes_per_second; }
  // The complete bases on the servers, the newest first.
  std::vector<RestoreBase> ArchivedBases() const;
  // Verifies everything. With a `filler`, which must be open, it also writes it.
  Task<Result<ReplayedMetadata>> Run(RestoreBase base, DatabaseFiller* filler);

 private:
  Task<> Pace(size_t bytes);
  Task<Status> TakeBaseRows(MetadataOutline* outline, DatabaseFiller* filler, std::string rows);
  Result<ArchiveKey> KeyOf(const ArchiveName& file) const;
  Task<Result<std::unique_ptr<BackupSource>>> Open(RestoreBase base);
  // Fails only if the filler does.
  Task<Status> FollowSegment(FrameReader* segment, std::string name, ReplayedMetadata* replayed,
                             DatabaseFiller* filler);
  Task<Status> FollowLog(ReplayedMetadata* replayed, DatabaseFiller* filler);

  Env& env_;
  const ClusterSecret& secret_;
  const std::vector<ArchiveKey> keys_;
  const ChunkserverSurvey& survey_;
  const bool with_log_;
  uint64_t bytes_per_second_ = 0;
};

// Reads the copy as a restore would if it had only that server. kCorrupt if that restore would fail or end early; any
// other error says nothing about the copy.
Task<Status> VerifyArchiveCopy(Env* env, const ClusterSecret* secret, uint64_t bytes_per_second, ArchiveCopy copy);

}  // namespace picket
