// One data directory of the server, by rights a disk of its own.
#pragma once

#include <memory>
#include <string>

#include "chunkserver/disk/dir_sync.h"
#include "chunkserver/replica/put_log.h"
#include "chunkserver/store/quarantine.h"

namespace picket::cs {

struct Disk {
  Disk(Env& env, const std::string& path, Nanos quarantined_for)
      : dir(path),
        replicas(path + "/replicas"),
        names(std::make_shared<DirSync>(env, replicas)),
        puts(std::make_shared<PutLog>(env, path + "/puts")),
        quarantine(env, replicas, names, path + "/quarantine", quarantined_for) {}

  const std::string dir;
  const std::string replicas;
  const std::shared_ptr<DirSync> names;  // of replicas
  const std::shared_ptr<PutLog> puts;
  Quarantine quarantine;
  bool gone = false;     // nothing of it is served, and nothing is written there any more

  // Asked for each heartbeat and each new replica, and so remembered for a moment. Zeros: not known.
  SpaceInfo space;
  Mono space_asked_again{};  // when
};
using DiskPtr = std::shared_ptr<Disk>;

}  // namespace picket::cs
