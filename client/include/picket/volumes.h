// Volumes: directories that only the mount which holds them can change (docs/volumes.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace picket::client {

enum class VolumeState : uint8_t {
  kReady,
  kCloning,  // it cannot be used until CloneVolume has succeeded
  kRemoved,  // it stays until its last snapshot is removed
};

struct VolumeGrant {
  std::string id;
  std::string host;  // its name, or the fingerprint of one machine's key (Identity::fingerprint)
};

struct VolumeMount {
  std::string id;    // that of its grant, or else its own; RevokeVolume ends either
  std::string user;  // or the host of its grant
  std::string address;
  std::string mount_point;
  int64_t renewed_ms_ago = 0;
  bool silent = false;  // its lease has run out, so a standby may take over
  bool ending = false;  // it is fenced, and its files are being recovered
};

struct Volume {
  std::string name;
  std::string path;  // of its directory, for reading it and for its snapshots
  VolumeState state = VolumeState::kReady;
  bool shared = false;
  std::string owner;
  uint64_t size = 0;         // in bytes of one replica, without snapshots
  uint64_t used = 0;         // a mount reports its writes within about a second
  uint32_t replication = 0;  // 0: the default
  uint32_t snapshots = 0;
  std::vector<VolumeGrant> grants;
  std::vector<VolumeMount> mounts;
};

struct VolumePage {
  std::vector<Volume> volumes;  // by name; it may be empty before the end
  std::string next;             // the cursor of the next page; empty at the end
};

struct VolumeOptions {
  uint64_t size = 0;    // at least 1 MiB
  bool shared = false;  // several mounts may hold it at once
  uint32_t replication = 0;
};

struct VolumeCloneOptions {
  std::string snapshot = {};        // empty: the present state
  uint64_t size = 0;                // 0: that of the source
  std::optional<bool> shared = {};  // not set: as the source
};

}  // namespace picket::client
