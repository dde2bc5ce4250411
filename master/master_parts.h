// What a Master is composed of. Only for master.cc.
#pragma once

#include <memory>
#include <utility>

#include "master/master.h"
#include "master/operations/operations.h"

namespace picket {

// What every master has, also a standby.
struct Master::Base {
  Base(Env& env, const MasterOptions& o, DataDir d, ClusterSecret s)
      : audit(env, o.audit),
        encryption(env, o.self_encrypting),
        dir(std::move(d)),
        secret(std::move(s)),
        store(env, MetaStore::Options{dir.Path(kMetadataDir), o.cache_bytes}),
        metadata_scrubber(
            env, store,
            MetadataScrubber::Options{dir.Path("metadata_scrub"), o.metadata_scrub_period, o.metadata_scrub_bandwidth}),
        authority(env, security,
                  {dir.Path(kSecurityDir), secret.cluster, Advertised(o, o.listen.port), o.certificate_lifetime,
                   o.group.etcd_ca}) {
    if (o.on_store) o.on_store(store);
  }

  AuditLog audit;
  EncryptionWatch encryption;
  DataDir dir;
  ClusterSecret secret;
  MetaStore store;
  MetadataScrubber metadata_scrubber;
  SecurityView security;  // the durable state
  CertificateAuthority authority;
  std::unique_ptr<Member> member;  // null for a single master
};

// What an active master adds. Each part is built from those before it.
struct Master::Parts {
  Parts(Env& env, const MasterOptions& o, Base& base)
      : metadata(env, o, base.store, base.secret, base.dir.Path(kMetadataDir)),
        chunks(env, o, metadata),
        writing(env, o, metadata, chunks),
        upkeep(env, o, metadata, chunks, writing),
        operations(env, o,
                   {base.dir, base.audit, base.metadata_scrubber, base.security, base.authority, base.member.get()},
                   metadata, chunks, writing, upkeep) {
    operations.status.SetOwnEncryption(&base.encryption);
  }

  Task<Status> Load() {
    PICKET_CO_TRY(operations.events.Load(metadata.issuer.For(MasterDuty::kStartUp)));  // before anything is staged
    PICKET_CO_TRY(co_await metadata.Load());
    PICKET_CO_TRY(co_await writing.Load());
    // A restore ends the sessions that are loaded by now, and retires the token keys before they are loaded.
    PICKET_CO_TRY(co_await operations.Load());
    co_return co_await chunks.Load();
  }

  // REQUIRES: what Load has staged is durable.
  Task<Status> Serve(const MasterOptions& o) {
    PICKET_CO_TRY(co_await operations.Begin());
    chunks.Register(&operations.server);
    writing.Register(&operations.server);
    upkeep.Register(&operations.server);
    PICKET_CO_TRY(operations.Serve(o));
    metadata.AddTasks();
    chunks.AddTasks(&metadata.tasks);
    writing.AddTasks(&metadata.tasks);
    upkeep.AddTasks(&metadata.tasks);
    operations.AddTasks(&metadata.tasks);
    metadata.tasks.Start();
    co_return Status();
  }

  Metadata metadata;
  Chunks chunks;
  Writing writing;
  Upkeep upkeep;
  Operations operations;
};

}  // namespace picket
