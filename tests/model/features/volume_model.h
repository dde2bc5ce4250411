// A volume has one writer (I1000 to I1002).
//
// Three mounts start one after the other. Each wants the volume's lock for itself, or attaches under one of two grants.
// A controller sends each grant and each revocation without waiting for an answer, and they arrive at any later time,
// any number of times, or never. Mounts pause anywhere, and the master may fail over at any step. The model
// `attachments` justifies that an ended attachment opens no session, and `order` that an overtaken request is refused.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct VolumeRules {
  int volume_by_attachment = 1;     // only the holder's attachment passes the guard; a sequencer does not
  int volume_guard_stays = 1;       // the guard of a volume cannot be cleared
  int volume_awaits_release = 1;    // the lock passes on when the old attachment's sessions are recovered
  int volume_needs_silence = 1;     // a waiter ends only a holder that is silent
  int volume_no_hard_limit = 1;     // silence alone ends no holder, however long
  int volume_snapshot_spares = 1;   // nor does a snapshot
  int grant_outlasts_mount = 1;     // a grant keeps the lock while its mount is silent or gone
  int grant_exclusive = 1;          // a grant waits for another grant, and for a holder without one
  int grant_repeat_idle = 1;        // a repeated grant changes nothing
  int grant_durable = 1;            // a grant survives a fail-over
  int grant_checked = 1;            // an ATTACH needs the current grant's host and ID
  int grant_rechecked = 1;          // ... also after it has waited for its predecessor's release
  int attach_ends_earlier = 1;      // an ATTACH under a grant ends the attachment before it
  int attach_overtaken = 1;         // ... unless it was sent before that attachment's own ATTACH
  int revoke_names_grant = 1;       // a revocation ends only the grant that it names
  int revoke_awaits_release = 1;    // it returns when the sessions are recovered
  int revoke_overtakes = 1;         // a grant that was sent before it is refused afterwards
  int revoke_always_overtakes = 1;  // ... even if the revocation found no grant
};
inline constexpr Field<VolumeRules> kVolumeRules[] = {
    {"volume_by_attachment", &VolumeRules::volume_by_attachment},
    {"volume_guard_stays", &VolumeRules::volume_guard_stays},
    {"volume_awaits_release", &VolumeRules::volume_awaits_release},
    {"volume_needs_silence", &VolumeRules::volume_needs_silence},
    {"volume_no_hard_limit", &VolumeRules::volume_no_hard_limit},
    {"volume_snapshot_spares", &VolumeRules::volume_snapshot_spares},
    {"grant_outlasts_mount", &VolumeRules::grant_outlasts_mount},
    {"grant_exclusive", &VolumeRules::grant_exclusive},
    {"grant_repeat_idle", &VolumeRules::grant_repeat_idle},
    {"grant_durable", &VolumeRules::grant_durable},
    {"grant_checked", &VolumeRules::grant_checked},
    {"grant_rechecked", &VolumeRules::grant_rechecked},
    {"attach_ends_earlier", &VolumeRules::attach_ends_earlier},
    {"attach_overtaken", &VolumeRules::attach_overtaken},
    {"revoke_names_grant", &VolumeRules::revoke_names_grant},
    {"revoke_awaits_release", &VolumeRules::revoke_awaits_release},
    {"revoke_overtakes", &VolumeRules::revoke_overtakes},
    {"revoke_always_overtakes", &VolumeRules::revoke_always_overtakes},
};

struct VolumeState {
  static constexpr uint8_t kMounts = 3;
  static constexpr uint8_t kGrants = 2;

  struct Mount {
    // kWaiting: its ATTACH was admitted. kEnded: its attachment has ended, and is not released yet.
    enum class Phase : uint8_t { kUnused, kSent, kWaiting, kLive, kEnded, kGone };
    Phase phase = Phase::kUnused;
    uint8_t grant = 0;  // 0: it takes the lock itself
    bool silent = false;
    bool session = false;  // the replicas accept its bytes
  };
  struct Grant {
    bool sent = false;
    bool revocation_sent = false;
    bool revoked = false;    // the controller was told so
    bool overtaken = false;  // at the master
  };

  std::array<Mount, kMounts> mounts{};
  std::array<Grant, kGrants> grants{};  // of the IDs 1 and 2
  // The master's durable state. A revocation's end of the grant is durable at once; `revoked` follows the release.
  uint8_t grant = 0;
  bool guarded = true;
  // Mounts count from 1.
  uint8_t writer = 0;  // that got the volume last
  uint8_t newest = 0;  // the last to start of those whose ATTACH under a grant was admitted

  uint64_t Hash() const { return HashBytes(*this); }
};

class VolumeModel {
 public:
  using State = VolumeState;
  using Step = NamedStep<VolumeState>;

  explicit VolumeModel(VolumeRules rules) : rules_(rules) {}
  State Initial() const { return {}; }
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State&, const Step& step) const { return step.violation; }
  std::string CheckQuiet(const State&) const { return {}; }
  std::string Describe(const State& state) const;

 private:
  void MountSteps(const State& state, uint8_t number, std::vector<Step>* out) const;
  void LockSteps(const State& state, uint8_t number, std::vector<Step>* out) const;
  void AttachSteps(const State& state, uint8_t number, std::vector<Step>* out) const;
  void GrantSteps(const State& state, uint8_t id, std::vector<Step>* out) const;
  void RevokeSteps(const State& state, uint8_t id, std::vector<Step>* out) const;
  void OtherSteps(const State& state, std::vector<Step>* out) const;
  // Somebody wants the lock of a mount that has no grant.
  void EndHolder(const State& state, const char* who, uint8_t number, std::vector<Step>* out) const;
  bool AwaitsRelease(const State& state) const;

  const VolumeRules rules_;
};

}  // namespace picket::model
