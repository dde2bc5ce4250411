// The actions of MIRROR that carry settings: they list those of a source, store them at its copy, and help the client
// to put them in force or to withdraw them (docs/protocol/fencing.md, "Mirrors"; I1050 to I1055).
//
// None of it changes a mod_revision, so a promotion or a demotion is no change that a round would send or refuse.
// Runs on the master's executor.
#pragma once

#include "master/chunks/servers/server_table.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/session_table.h"
#include "master/writing/mirrors/copied_volumes.h"

namespace picket {

class DormantSettings {
 public:
  static constexpr size_t kMaxPageBytes = 256 << 10;
  static constexpr uint32_t kMaxPages = 2048;
  static constexpr uint32_t kMaxPagesOfUser = 16;  // superusers are exempt
  static constexpr size_t kMaxVersionBytes = 1024;
  static constexpr size_t kStepsPerListing = 4096;

  DormantSettings(Env& env, Changes changes, Namespace& names, const SessionTable& sessions,
                  const VolumeHolders& holders, ServerTable& servers)
      : env_(env),
        changes_(changes),
        names_(names),
        sessions_(sessions),
        servers_(servers),
        volumes_(env, names, holders) {}

  Task<Result<proto::MirrorResponse>> Serve(proto::MirrorRequest request);

 private:
  using Request = proto::MirrorRequest;
  using Response = proto::MirrorResponse;

  Task<Result<Response>> List(Request request) const;
  Result<Response> Get(const Request& request) const;
  Result<Response> Change(const Request& request, Batch* batch);
  // Makes the directory dormant, in memory, if the caller holds the lock that the request names.
  Status Claim(const Request& request, const Resolved& at, Entry* copy) const;
  Status Put(const Request& request, Entry* copy, Batch* batch) const;
  Status PutPage(const Request& request, Entry* copy, Batch* batch) const;
  Status Activate(const Request& request, const Resolved& at, Entry* copy, Batch* batch);
  Status SetBucket(const Request& request, Entry bucket, Batch* batch);

  Env& env_;
  const Changes changes_;
  Namespace& names_;
  const SessionTable& sessions_;
  ServerTable& servers_;
  CopiedVolumes volumes_;
};

}  // namespace picket
