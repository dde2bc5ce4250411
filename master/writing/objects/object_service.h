// LIST_KEYS, UPLOAD and LIST_UPLOADS (objects.proto). Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/open_files.h"
#include "master/writing/objects/bucket_service.h"
#include "proto/objects.pb.h"

namespace picket {

class ObjectService {
 public:
  ObjectService(Env& env, MetaStore& store, Changes changes, Namespace& names, const SessionTable& sessions,
                OpenFiles& files, uint64_t max_uploads_per_user)
      : env_(env),
        store_(store),
        changes_(changes),
        names_(names),
        sessions_(sessions),
        files_(files),
        max_uploads_per_user_(max_uploads_per_user) {}

  // Before server->Start.
  void Register(RpcServer* server);

 private:
  Task<Result<proto::ListKeysResponse>> ListKeys(proto::ListKeysRequest request, Deadline deadline);
  Task<Result<proto::ListUploadsResponse>> ListUploads(proto::ListUploadsRequest request, Deadline deadline);
  template <class Response, class Listing>
  Task<Result<Response>> RunListing(Listing* listing, Deadline deadline);

  Task<Result<proto::UploadResponse>> ServeUpload(proto::UploadRequest request);
  Result<StoredUpload> Find(const proto::UploadRequest& request) const;
  Result<proto::UploadResponse> Get(const proto::UploadRequest& request) const;
  Result<proto::UploadResponse> Begin(const proto::UploadRequest& request, Batch* batch);
  Result<proto::UploadResponse> Abort(const proto::UploadRequest& request, Batch* batch);

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  const SessionTable& sessions_;
  OpenFiles& files_;
  const uint64_t max_uploads_per_user_;
  BucketService buckets_{env_, changes_, names_};
};

}  // namespace picket
