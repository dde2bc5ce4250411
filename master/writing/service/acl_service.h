// ACL and NEW_FILE_GROUP (acl.proto). Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/open_files.h"
#include "proto/acl.pb.h"

namespace picket {

class AclService {
 public:
  AclService(MetaStore& store, Changes changes, Namespace& names, OpenFiles& files)
      : store_(store), changes_(changes), names_(names), files_(files) {}

  // Before server->Start.
  void Register(RpcServer* server);

 private:
  Task<Result<proto::AclResponse>> Get(proto::AclRequest request);
  Result<proto::AclResponse> Change(const proto::AclRequest& request, Batch* batch);
  Task<Result<proto::NewFileGroupResponse>> GetGroupRule();
  Result<proto::NewFileGroupResponse> SetGroupRule(const proto::NewFileGroupRequest& request, Batch* batch);

  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  OpenFiles& files_;
};

}  // namespace picket
