// The RPC BUCKET (buckets.proto): a bucket's settings, and the canned ACLs of buckets and objects (I864). Runs on the
// master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "proto/buckets.pb.h"

namespace picket {

class BucketService {
 public:
  static constexpr size_t kNamesPerPage = 100;

  BucketService(Env& env, Changes changes, Namespace& names) : env_(env), changes_(changes), names_(names) {}

  void Register(RpcServer* server);

 private:
  using Request = proto::BucketRequest;
  using Response = proto::BucketResponse;

  Task<Result<Response>> Serve(Request request, Deadline deadline);
  Result<Resolved> Find(const Request& request) const;
  Result<Response> Read(const Request& request) const;
  Result<Response> List(const Request& request) const;
  Result<Response> IsPublic(const Request& request) const;
  Result<Response> Change(const Request& request, Batch* batch);
  // These two change the entry in memory.
  Status ChangeSettings(const Request& request, Batch* batch, Entry* bucket);
  Status ChangeObjectAcl(const Request& request, Resolved* at) const;

  Env& env_;
  const Changes changes_;
  Namespace& names_;
};

}  // namespace picket
