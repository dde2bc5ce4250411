// The last step of ADOPT. It brings together the chunks that are still missing and the replicas that still have no
// record, in this order:
//
// 1. A missing chunk is copied from a chunk with the same content (adopt_copies.h).
// 2. It is replaced by a newer chunk of its file that begins with its content, as after an append to a coded chunk.
// 3. It comes back from quarantine.
// 4. What is left without a record goes to /lost+found. Only empty chunks, and the fragments or decoded copy that a
//    conversion made of a readable chunk, are given up (I458).
// Runs on the master's executor.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "master/operations/admin/quarantine_service.h"
#include "master/operations/disaster/adopt_copies.h"
#include "master/operations/disaster/lost_and_found.h"
#include "master/operations/health/quarantine_search.h"
#include "proto/archive.pb.h"

namespace picket {

class LeftoverAdopter {
 public:
  static constexpr int kMaxLines = 5000;    // in a response
  static constexpr int kMaxWarnings = 100;  // in a report
  static constexpr size_t kSearchedAtOnce = 256;
  static constexpr size_t kMaxCandidates = 16;  // for the successor of one missing chunk

  struct Parts {
    MetaStore& store;
    const Serving& serving;
    const Namespace& names;
    const ChunkTable& chunks;
    const ChunkView& view;
    ChunkAdopter& adopter;
    CopyAdopter& copies;
    RecordlessSurvey& survey;
    LostAndFound& lost_and_found;
    QuarantineSearch& search;
    QuarantineService& quarantine;
  };
  LeftoverAdopter(Env& env, Parts parts) : env_(env), in_(parts), turn_(env) {}

  // Adds lines to the response, and its counts to the report.
  Task<Status> Run(const Actor* actor, proto::AdoptResponse* response, proto::RestoreReport* report);

 private:
  struct Work {
    const Actor* actor;
    proto::AdoptResponse* response;
    proto::RestoreReport* report;
    RecordlessChunks recordless = {};
    std::set<ChunkId> found = {};  // missing chunks that an earlier step has, or would have, made readable
  };
  record::Chunk GarbageFor(ChunkId chunk) const;
  Task<Status> ReleaseNeedless(Work* work);
  Task<Status> RestoreFromCopies(Work* work);
  Task<Status> RestoreMissing(Work* work);
  Task<Result<bool>> ReplaceBySuccessor(Work* work, ChunkRow missing, std::vector<ChunkId> candidates);
  Task<Status> Unquarantine(Work* work, std::vector<ChunkRow> missing);
  void NameReverted(InodeId file, proto::RestoreReport* report) const;
  Result<bool> EndBefore(const Work& work, const ChunkRow& deleted, const Actor* actor);
  Task<Status> EndIfTruncated(Work* work, ChunkRow deleted);
  Task<Status> ReleaseDecodedCopies(Work* work);
  Status ReleaseCopyOf(Work* work, const ChunkRow& chunk, ChunkId copy);
  Task<Status> FillLostAndFound(Work* work);
  bool IsMissing(const ChunkRow& chunk) const;
  void AddLine(Work* work, ChunkId chunk, const record::Chunk& record, std::string action) const;

  Env& env_;
  const Parts in_;
  FifoLock turn_;
};

}  // namespace picket
