// Asks a mount how it is. A call on a mount can block for as long as its process or the cluster stands still, so each
// runs on a thread of its own, and later callers wait for that one instead of starting another.
#pragma once

#include <sys/vfs.h>

#include <future>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "client/csi/base/mount_table.h"
#include "common/env/task.h"

namespace picket::csi {

struct MountHealth {
  // A dead mount never works again. Any other error may pass.
  bool dead() const { return error == ENOTCONN || error == ECONNABORTED || error == ESTALE; }
  // What is wrong, as the end of a sentence about the mount.
  std::string Describe() const;

  int error = 0;             // ETIMEDOUT if it has not answered
  struct statfs space = {};  // only from Depth::kMaster
};

class MountProbe {
 public:
  enum class Depth : uint8_t {
    kProcess,  // its process answers, normally without the cluster
    kMaster,   // the master confirms that the mount still has its volume
  };

  MountHealth Ask(const MountInfo& mount, Depth depth, Nanos timeout);

 private:
  std::mutex mutex_;
  std::map<std::pair<std::string, Depth>, std::shared_future<MountHealth>> running_;  // by device
};

}  // namespace picket::csi
