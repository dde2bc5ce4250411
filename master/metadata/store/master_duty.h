// The closed list of what the master changes on its own authority. No lock or guard applies to these.
#pragma once

#include <cstdint>

namespace picket {

enum class MasterDuty : uint8_t {
  kNone,
  kStartUp,            // the root directory
  kServerRecords,      // known, departing and forgotten chunkservers; gateways
  kTokenKeys,          // their rotation
  kSecurity,           // users, certificates, machines and the expiry of credentials
  kRetryCache,         // stored responses and their expiry
  kEventExpiry,        // the log that watchers read
  kPipelines,          // versions and members of open chunks
  kLeaseRecovery,      // also finishes a truncation, and ends lock-delays
  kChunkCopies,        // copy-on-write, which changes no content
  kSnapshots,          // schedules, sealing open chunks for a snapshot, and the sweep
  kAttachments,        // the open files of mounts, and what ended mounts have left
  kSentOrders,         // forgetting orders that can no longer take effect
  kTrashExpiry,        // also trimming
  kUploadExpiry,       // multipart uploads
  kObjectExpiry,       // the rules of buckets; unlike the others, it obeys guards
  kPurge,              // deleted files
  kGarbageCollection,  // their chunks
  kAccounting,         // quotas and retained usage
  kReplication,        // repair, balancing and changes of the replication factor
  kConversion,         // erasure coding
  kRestore,            // finishing a restore, with its adoption
  kGuards,             // arming
  kNameLeases,         // the row that says that name leases may be out
  kAgeClock,           // saving it
  kMonitoring,         // stages nothing
  kTest,               // tests and benchmarks
};

}  // namespace picket
