// MAKE_NODE, LINK, STAT_FILE_SYSTEM (links.proto) and RELEASE_KEPT (attachments.proto). See docs/protocol/namespace.md.
// Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/file_layout.h"
#include "master/writing/files/kept_files.h"
#include "master/writing/files/name_grantor.h"
#include "master/writing/files/open_files.h"
#include "proto/attachments.pb.h"
#include "proto/links.pb.h"

namespace picket {

class ServerTable;

class LinkService {
 public:
  // Without `servers`, the cluster has no space.
  LinkService(MetaStore& store, Changes changes, Namespace& names, OpenFiles& files, PurgeQueue& purge,
              FileLayout defaults, const ServerTable* servers)
      : store_(store),
        changes_(changes),
        names_(names),
        files_(files),
        purge_(purge),
        kept_(store, names, purge),
        defaults_(defaults),
        servers_(servers) {}

  // Before server->Start.
  void Register(RpcServer* server);
  void SetNameGrantor(NameGrantor* grantor) { grantor_ = grantor; }

 private:
  Result<proto::NewNameResponse> MakeNode(const proto::MakeNodeRequest& request, Batch* batch);
  Result<proto::NewNameResponse> Link(const proto::LinkRequest& request, Batch* batch);
  Result<proto::ReleaseResponse> ReleaseKept(const proto::ReleaseKeptRequest& request, Batch* batch);
  Task<Result<proto::StatFileSystemResponse>> StatFileSystem(proto::StatFileSystemRequest request) const;
  Result<proto::StatFileSystemResponse> SpaceAt(const proto::StatFileSystemRequest& request) const;

  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  OpenFiles& files_;
  PurgeQueue& purge_;
  const KeptFiles kept_;
  const FileLayout defaults_;
  const ServerTable* servers_;
  NameGrantor* grantor_ = nullptr;
};

}  // namespace picket
