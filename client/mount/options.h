// The settings of a mount.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "common/env/task.h"

namespace picket::mount {

// See proto::VolumeClaim.
struct VolumeClaim {
  std::string name;
  std::string id;
  bool granted = false;
  std::optional<uint64_t> token = {};
  Nanos wait = {};  // for another holder, and for the master
};

// When a process began, in a form that orders processes: the clock tick, and within one tick the process ID.
using Birth = std::pair<uint64_t, uint32_t>;

struct Options {
  std::string root = "/";   // the directory of the cluster that is mounted
  std::string mount_point;  // for display
  std::string mount_id;     // see AttachRequest
  bool read_only = false;
  bool trash = false;                         // the last name of a file goes to the trash, unless the file is open
  bool several_users = false;                 // allow_other
  bool cache_names = false;                   // the kernel caches names, although that can misdirect a call
  uint32_t replication = 0;                   // of new files; 0: the cluster's default
  uint32_t soft_limit_ms = 0;                 // of the attachment; 0: the cluster's
  uint32_t hard_limit_ms = 24 * 3600 * 1000;  // a laptop that sleeps keeps what nobody else has asked for
  Nanos cache_timeout = 1s;                   // of names and attributes
  Nanos flush_period = 500ms;                 // buffered writes reach the replicas within twice this
  Nanos sync_period = 20s;                    // and are durable after this
  Nanos busy_timeout = 10s;                   // how long a writer waits for another client's session before EBUSY
  // Bounds of memory.
  uint64_t max_buffered_bytes = uint64_t{256} << 20;    // written and not yet acknowledged; writers wait beyond it
  uint64_t max_read_ahead_bytes = uint64_t{128} << 20;  // read and not yet asked for
  uint64_t max_nodes = 100'000;                         // beyond it the kernel is asked to forget the oldest
  uint64_t max_listed_entries = 50'000;  // that open directories keep; beyond it a page is dropped after each call
  // The process (thread group) of a thread, or 0 if it is gone or hidden. Null: each pid is a process. It is called
  // when a lock is taken, and otherwise seldom.
  std::function<uint32_t(uint32_t pid)> process_of = {};
  // The parent of a process, or 0 if unknown. Null: none has one. It is called seldom.
  std::function<uint32_t(uint32_t process)> parent_of = {};
  // Whether a process has a descriptor with that st_ino. Null: none has. It is called as seldom as `parent_of`.
  std::function<bool(uint32_t process, uint64_t inode)> has_open = {};
  // Returns a test of whether the process still exists, and not another with its ID. Null: no ID is used twice.
  std::function<std::function<bool()>(uint32_t process)> watch_process = {};
  // When a process began. For 0, the earliest value that a future process can have. Null or nothing: unknown.
  std::function<std::optional<Birth>(uint32_t process)> birth_of = {};

  // With a volume, `root` must be its directory, and the kernel must check permissions. Users' names are numbers.
  std::optional<VolumeClaim> volume = {};
  std::function<void(const Error&)> on_volume_lost = {};  // from then on every call fails

  std::vector<std::string> sequencers = {};  // every change is made under these locks
  uint32_t job_process = 0;                  // if set, only its descendants get them, and nobody else changes anything
  uint32_t job_supervisor = 0;  // a child of job_process, whose descendants get them even after that has died
};

}  // namespace picket::mount
