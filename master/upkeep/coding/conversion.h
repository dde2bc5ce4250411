// Converts one chunk from replicas to fragments (docs/protocol/erasure-coding.md).
//
// 1. Each attempt draws new fragment IDs, so two attempts never mix (I376).
// 2. It holds no lock. The commit checks that the chunk is unchanged and has one file, without a session (I377); if a
//    writer got there first, the conversion loses.
// 3. The coding is committed only after the stored parity has been verified (I378).
// 4. A failed attempt turns its fragments into garbage. A crash leaves them as orphans.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <vector>

#include "common/env/env.h"
#include "master/chunks/state/attention.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/duty_handle.h"
#include "master/metadata/txn/serving.h"
#include "master/upkeep/coding/fragment_builder.h"
#include "master/writing/files/coding_policy.h"
#include "master/writing/files/session_table.h"
#include "master/writing/write/chunk_copier.h"

namespace picket {

class Conversion {
 public:
  // A chunk of a file that has a policy.
  struct Subject {
    ChunkRow chunk;
    AppliedPolicy applied;
    CodingPlan plan;
  };

  Conversion(Env& env, MetaStore& store, DutyHandle duty, const Serving& serving, const Namespace& names,
             const SessionTable& sessions, ChunkTable& chunks, Attention& attention, const ChunkCopier& copier,
             FragmentBuilder& builder)
      : env_(env),
        store_(store),
        duty_(duty),
        serving_(serving),
        names_(names),
        sessions_(sessions),
        chunks_(chunks),
        attention_(attention),
        copier_(copier),
        builder_(builder) {}

  // Up to `limit` chunks of the file from `first_index` on. None if the file is gone or has no policy.
  Result<std::vector<Subject>> SubjectsOf(InodeId file, uint64_t first_index, size_t limit) const;
  // `targets`: the server for each index. Durable on return. ErrorDetail::kCodingOutdated if the conversion lost.
  // REQUIRES: the subject is up to date, and its plan is kConvert.
  Task<Status> Convert(Subject subject, std::vector<ServerId> targets);

 private:
  // The chunk's present record, if it may still get the coding of `planned`.
  Result<record::Chunk> CheckCurrent(const ChunkRow& planned) const;
  Task<Status> Prepare(ChunkRow* planned, std::vector<ServerId> targets);
  Result<Batch> CommitBatch(ChunkRow* planned) const;
  Task<> Abandon(ChunkRow planned);

  Env& env_;
  MetaStore& store_;
  const DutyHandle duty_;
  const Serving& serving_;
  const Namespace& names_;
  const SessionTable& sessions_;
  ChunkTable& chunks_;
  Attention& attention_;
  const ChunkCopier& copier_;
  FragmentBuilder& builder_;
};

}  // namespace picket
