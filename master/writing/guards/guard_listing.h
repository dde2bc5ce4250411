// How guards are shown. No answer contains a sequencer, or the generation and client ID that one is made of (I675).
// Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/session_table.h"
#include "proto/archive.pb.h"
#include "proto/guards.pb.h"

namespace picket {

class GuardListing {
 public:
  // Of one page.
  static constexpr uint32_t kMaxListed = 1000;
  static constexpr size_t kMaxExamined = 4096;
  static constexpr size_t kMaxPathsBytes = 512 << 10;

  GuardListing(const Namespace& names, const SessionTable& sessions, const proto::Caller& caller)
      : names_(names), sessions_(sessions), caller_(caller) {}

  // GET and LIST.
  Result<proto::GuardResponse> Read(const proto::GuardRequest& request) const;
  // `given`: the path that the caller has stated. REQUIRES: the directory has a guard.
  Result<proto::GuardInfo> Describe(InodeId directory, const Path& given) const;
  // The same as a whole response.
  Result<proto::GuardResponse> ResponseWith(InodeId directory, const Path& given) const;

 private:
  Result<proto::GuardResponse> ListBelow(const proto::GuardRequest& request, const Resolved& top) const;

  const Namespace& names_;
  const SessionTable& sessions_;
  const proto::Caller& caller_;
};

// Notes the guards that restored metadata have.
Status ReportGuards(const Namespace& names, proto::RestoreReport* report);

}  // namespace picket
