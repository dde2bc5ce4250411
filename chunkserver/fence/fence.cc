#include "chunkserver/fence/fence.h"

#include "common/base/mutation.h"

namespace picket::cs {
namespace {

std::string Name(const Marks& m) { return "chunk " + ToString(m.chunk); }

std::unexpected<Error> Refuse(Code code, std::string message, std::string next_step) {
  return Fail(Error(code, std::move(message)).WithNextStep(std::move(next_step)));
}

// A replica that is there, whatever its marks.
Status JudgePresence(const Marks& m) {
  if ((m.state == ReplicaState::kNone || m.state == ReplicaState::kTombstone) && !PICKET_MUTANT(fence_presence)) {
    return Refuse(Code::kNotFound, Name(m) + ": no replica here", "ask the master where the chunk is");
  }
  if (m.state == ReplicaState::kCorrupt && !PICKET_MUTANT(fence_corrupt)) {
    return Refuse(Code::kCorrupt, Name(m) + ": the replica is corrupt", "use another replica");
  }
  return {};
}

Error StaleVersion(const Marks& m, Version token) {
  return Error(Code::kStaleVersion,
               Name(m) + ": version " + token.ToString() + " is older than the replica's version " + m.version.ToString())
      .WithTokens(token.value, m.version.value)
      .WithNextStep("ask the master for the chunk's current version");
}

Status JudgeVersion(const Marks& m, Version token) {
  if (token < m.version && !PICKET_MUTANT(fence_version)) return Fail(StaleVersion(m, token));
  if (token > m.version && !PICKET_MUTANT(fence_version_ahead)) {
    return Fail(Error(Code::kReplicaBehind, Name(m) + ": this replica is at version " + m.version.ToString() +
                                                " and missed version " + token.ToString())
                    .WithTokens(token.value, m.version.value)
                    .WithNextStep("ask the master which replicas hold the chunk"));
  }
  return {};
}

Error StaleGeneration(const Marks& m, Generation token) {
  return Error(Code::kStaleGeneration,
               Name(m) + ": write session " + token.ToString() + " was superseded by write session " + m.generation.ToString())
      .WithTokens(token.value, m.generation.value)
      .WithNextStep("open the file again to write");
}

Status JudgeGeneration(const Marks& m, Generation token) {
  if (token < m.generation && !PICKET_MUTANT(fence_generation)) {
    return Fail(StaleGeneration(m, token));
  }
  if (token > m.generation && !PICKET_MUTANT(fence_generation_ahead)) {
    return Fail(Error(Code::kReplicaBehind, Name(m) + ": this replica knows write session " + m.generation.ToString() +
                                                ", not yet " + token.ToString())
                    .WithTokens(token.value, m.generation.value)
                    .WithNextStep("ask the master for a new write pipeline"));
  }
  return {};
}

Status JudgeTarget(const Marks& m, const Self& self, Incarnation target) {
  if (target != self.incarnation && !PICKET_MUTANT(fence_incarnation)) {
    return Fail(Error(Code::kReplicaUnclean, Name(m) + ": the request is for incarnation " + std::to_string(target.value) +
                                                 " of this server, which has restarted and is now in incarnation " +
                                                 std::to_string(self.incarnation.value))
                    .WithTokens(target.value, self.incarnation.value)
                    .WithNextStep("ask the master for a new write pipeline"));
  }
  return {};
}

// F4: after a restart an unsealed replica may lack acknowledged bytes.
Status JudgeClean(const Marks& m, const Self& self) {
  if (m.raised_in != self.incarnation && !PICKET_MUTANT(fence_unclean)) {
    return Fail(Error(Code::kReplicaUnclean, Name(m) + (m.raised_in ? ": this server has restarted since it joined the write pipeline"
                                                                    : ": the replica was truncated and has not caught up yet"))
                    .WithTokens(m.raised_in.value, self.incarnation.value)
                    .WithNextStep("ask the master for a new write pipeline"));
  }
  return {};
}

Status JudgeOpen(const Marks& m) {
  if (m.state != ReplicaState::kOpen && !PICKET_MUTANT(fence_state)) {
    return Refuse(Code::kConflict, Name(m) + ": the replica is " + std::string(StateName(m.state)) + ", not open",
                  "ask the master for a new write pipeline");
  }
  return {};
}

Status JudgeSerial(const Marks& m, uint64_t last_serial, uint64_t serial, bool may_repeat) {
  const bool in_turn = serial == last_serial + 1 || (may_repeat && serial == last_serial);
  if (!in_turn && !PICKET_MUTANT(fence_serial)) {
    return Fail(Error(Code::kOutOfOrder, Name(m) + ": packet " + std::to_string(serial) + " came after packet " +
                                             std::to_string(last_serial))
                    .WithTokens(serial, last_serial)
                    .WithNextStep("ask the master for a new write pipeline"));
  }
  return {};
}

}  // namespace

Status FenceRead(const Marks& m, const Self& self, std::optional<Version> readable_from, Version version) {
  PICKET_TRY(JudgePresence(m));
  if (readable_from && version < *readable_from && !PICKET_MUTANT(read_from)) return Fail(StaleVersion(m, version));
  if (version > m.version) PICKET_TRY(JudgeVersion(m, version));
  // To a reader with an older version the replica is still open, so it must know its acknowledged length.
  const bool knows_length = version == m.version || readable_from || PICKET_MUTANT(read_later_seal);
  if (m.state == ReplicaState::kSealed && knows_length) return {};
  if (m.state == ReplicaState::kCreating && !PICKET_MUTANT(fence_read_state)) {
    return Refuse(Code::kReplicaBehind, Name(m) + ": the replica is still being copied", "use another replica");
  }
  PICKET_TRY(JudgeClean(m, self));
  if (!readable_from && !PICKET_MUTANT(read_unsure)) {
    return Refuse(Code::kReplicaUnclean, Name(m) + ": this replica does not know its acknowledged length yet",
                  "use another replica");
  }
  return {};
}

Status FenceSource(const Marks& m, Version version) {
  PICKET_TRY(JudgePresence(m));
  PICKET_TRY(JudgeVersion(m, version));
  if (m.state == ReplicaState::kCreating && !PICKET_MUTANT(fence_source_state)) {
    return Refuse(Code::kConflict, Name(m) + ": an incomplete replica cannot be the source of a copy", "use another source");
  }
  return {};
}

Status FenceSalvage(Marks m, Version version) {
  if (m.state == ReplicaState::kCorrupt) m.state = ReplicaState::kSealed;
  return FenceSource(m, version);
}

Status FenceMutation(const Marks& m, const Self& self, const MutationTokens& t) {
  PICKET_TRY(JudgePresence(m));
  PICKET_TRY(JudgeVersion(m, t.version));
  PICKET_TRY(JudgeGeneration(m, t.generation));
  PICKET_TRY(JudgeTarget(m, self, t.target));
  PICKET_TRY(JudgeOpen(m));
  return JudgeClean(m, self);
}

Status FenceSequence(const Marks& m, uint64_t last_serial, uint64_t serial, uint64_t offset, bool empty) {
  PICKET_TRY(JudgeSerial(m, last_serial, serial, empty));
  if (offset != m.length && !PICKET_MUTANT(fence_offset)) {
    return Fail(Error(Code::kOutOfOrder, Name(m) + ": packet at " + std::to_string(offset) + ", the replica ends at " +
                                             std::to_string(m.length))
                    .WithTokens(offset, m.length)
                    .WithNextStep("ask the master for a new write pipeline"));
  }
  return {};
}

Status FenceOverwrite(const Marks& m, uint64_t last_serial, uint64_t serial, uint64_t offset, uint64_t size) {
  PICKET_TRY(JudgeSerial(m, last_serial, serial, false));
  const bool within = size > 0 && offset <= m.length && size <= m.length - offset;
  if (!within && !PICKET_MUTANT(fence_overwrite_bounds)) {
    return Fail(Error(Code::kOutOfOrder, Name(m) + ": an overwrite of " + std::to_string(size) + " bytes at " +
                                             std::to_string(offset) + ", the replica ends at " +
                                             std::to_string(m.length))
                    .WithTokens(offset + size, m.length)
                    .WithNextStep("ask the master for a new write pipeline"));
  }
  return {};
}

Status FenceStep(const Marks& m, Version out_of_step, Version version) {
  if (out_of_step != version || PICKET_MUTANT(fence_step)) return {};
  return Fail(Error(Code::kOutOfOrder, Name(m) + ": this replica could not apply a packet of version " +
                                           version.ToString() + " that others may have")
                  .WithNextStep("ask the master for a new write pipeline"));
}

Status FencePut(const Marks& m, const Self& self, const MutationTokens& t) {
  PICKET_TRY(JudgeTarget(m, self, t.target));
  if (m.state != ReplicaState::kNone && !PICKET_MUTANT(fence_put_once)) {
    return Fail(Error(Code::kStaleVersion, Name(m) + ": this server has already stored or deleted this chunk: the replica is " +
                                               std::string(StateName(m.state)) + " at version " + m.version.ToString())
                    .WithTokens(t.version.value, m.version.value)
                    .WithNextStep("add a chunk to the file"));
  }
  return {};
}

Result<SealStep> FenceSeal(const Marks& m, const Self& self, const MutationTokens& t, uint64_t length) {
  PICKET_TRY(JudgePresence(m));
  PICKET_TRY(JudgeVersion(m, t.version));
  PICKET_TRY(JudgeGeneration(m, t.generation));
  PICKET_TRY(JudgeTarget(m, self, t.target));
  const bool sealed = m.state == ReplicaState::kSealed && m.sealed_generation == t.generation;
  if (!sealed) {
    PICKET_TRY(JudgeOpen(m));
    PICKET_TRY(JudgeClean(m, self));
  }
  if (length != m.length && !PICKET_MUTANT(fence_seal_length)) {
    return Fail(
        Error(length > m.length ? Code::kShort : Code::kConflict,
              Name(m) + ": seal at " + std::to_string(length) + ", the replica ends at " + std::to_string(m.length))
            .WithTokens(length, m.length)
            .WithNextStep("wait for every acknowledgement, or ask the master for a new write pipeline"));
  }
  return sealed ? SealStep::kAlreadySealed : SealStep::kSeal;
}

Status FenceOrder(const Self& self, const Epoch& mark, const OrderTokens& o, uint64_t oldest) {
  if (o.cluster != self.cluster && !PICKET_MUTANT(fence_cluster)) {
    return Refuse(Code::kWrongCluster,
                  "a command from cluster " + o.cluster + " reached a server of cluster " + self.cluster,
                  "check the addresses of both clusters");
  }
  if (o.server != self.server && !PICKET_MUTANT(fence_order_server)) {
    return Refuse(Code::kConflict,
                  "a command for server " + ToString(o.server) + " reached server " + ToString(self.server),
                  "wait until the server has registered its new address");
  }
  if (o.incarnation != self.incarnation && !PICKET_MUTANT(fence_order_incarnation)) {
    return Fail(Error(Code::kConflict, "the command is for incarnation " + std::to_string(o.incarnation.value) + " of server " +
                                           ToString(self.server) + ", which has restarted and is now in incarnation " +
                                           std::to_string(self.incarnation.value))
                    .WithTokens(o.incarnation.value, self.incarnation.value)
                    .WithNextStep("wait until the server has registered again"));
  }
  if (o.epoch.number < mark.number && !PICKET_MUTANT(fence_epoch)) {
    return Fail(Error(Code::kStaleEpoch, "the command is from a master of epoch " + std::to_string(o.epoch.number) + ", but this server has seen epoch " +
                                             std::to_string(mark.number) + " already")
                    .WithTokens(o.epoch.number, mark.number)
                    .WithNextStep("a newer master is active: stop"));
  }
  if (o.epoch.number == mark.number && o.epoch.nonce != mark.nonce && !PICKET_MUTANT(fence_epoch_nonce)) {
    return Fail(Error(Code::kHistoryLost, "epoch " + std::to_string(mark.number) +
                                              " was started twice: the master's metadata differs from what "
                                              "this server has seen")
                    .WithTokens(o.epoch.nonce, mark.nonce)
                    .WithNextStep("stop the master and restore its newest metadata"));
  }
  if (o.epoch == mark && o.revision < oldest && !PICKET_MUTANT(fence_order_revision)) {
    return Fail(Error(Code::kSuperseded, "the command sent at revision " + std::to_string(o.revision) +
                                             " is too old to be checked; this server accepts commands from revision " +
                                             std::to_string(oldest))
                    .WithNextStep("send a new command"));
  }
  return {};
}

Result<CreateStep> FenceCreate(const Marks& m, Version version, Generation generation, AttemptId attempt) {
  if (m.state == ReplicaState::kNone) return CreateStep::kCreate;
  const bool repeat = m.state != ReplicaState::kTombstone && m.state != ReplicaState::kCorrupt &&
                      version == m.version && generation == m.generation && attempt == m.attempt;
  if (repeat) return CreateStep::kAlreadyCreated;
  if (version <= m.version && !PICKET_MUTANT(fence_create_version)) {
    return Fail(Error(Code::kStaleVersion, Name(m) + ": create at version " + version.ToString() +
                                               ", but this server has version " + m.version.ToString() + " (" +
                                               std::string(StateName(m.state)) + ")")
                    .WithTokens(version.value, m.version.value)
                    .WithNextStep("issue a higher version"));
  }
  if (generation < m.generation && !PICKET_MUTANT(fence_create_generation)) {
    return Fail(StaleGeneration(m, generation));
  }
  return CreateStep::kCreate;
}

Result<AdvanceStep> FenceAdvance(const Marks& m, const AdvanceTokens& o) {
  PICKET_TRY(JudgePresence(m));
  if (o.to <= o.from && !PICKET_MUTANT(fence_advance_order)) {
    return Fail(Error(Code::kInvalidArgument, Name(m) + ": the change from version " + o.from.ToString() + " to " +
                                                  o.to.ToString() + " does not increase the version")
                    .WithTokens(o.to.value, o.from.value)
                    .WithNextStep("issue a higher version"));
  }
  if (m.version == o.to && !PICKET_MUTANT(fence_once)) {
    PICKET_TRY(JudgeGeneration(m, o.generation));
    return AdvanceStep::kAlreadyThere;
  }
  if (m.version < o.from && !PICKET_MUTANT(fence_advance_behind)) {
    return Fail(Error(Code::kReplicaBehind, Name(m) + ": the command expects version " + o.from.ToString() +
                                                ", this replica is at " + m.version.ToString())
                    .WithTokens(o.from.value, m.version.value)
                    .WithNextStep("the replica is stale: exclude it, or copy it again"));
  }
  if (m.version > o.from && !PICKET_MUTANT(fence_advance_stale)) {
    return Fail(Error(Code::kStaleVersion, Name(m) + ": the command expects version " + o.from.ToString() +
                                               ", but the replica has version " + m.version.ToString())
                    .WithTokens(o.from.value, m.version.value)
                    .WithNextStep("a newer attempt took over; abandon this one"));
  }
  if (o.generation < m.generation && !PICKET_MUTANT(fence_advance_generation)) {
    return Fail(StaleGeneration(m, o.generation));
  }
  // It may be a former member that is being filled again, and would pass for a complete one.
  if (m.state == ReplicaState::kCreating && !o.set && !PICKET_MUTANT(fence_advance_state)) {
    return Refuse(Code::kReplicaBehind, Name(m) + ": an incomplete replica cannot answer as a member", "fill it again");
  }
  if (m.state == ReplicaState::kSealed && o.set && !o.reopen && !PICKET_MUTANT(fence_advance_sealed)) {
    return Refuse(Code::kConflict, Name(m) + ": a sealed replica must be reopened before it is changed",
                  "send the command with reopen set");
  }
  return AdvanceStep::kRaise;
}

Result<BeginStep> FenceBeginRecovery(const Marks& m, const BeginTokens& o) {
  PICKET_TRY(JudgePresence(m));
  if (o.to <= o.from && !PICKET_MUTANT(fence_begin_order)) {
    return Fail(Error(Code::kInvalidArgument, Name(m) + ": a recovery from version " + o.from.ToString() + " to " +
                                                  o.to.ToString() + " does not increase the version")
                    .WithTokens(o.to.value, o.from.value)
                    .WithNextStep("issue a higher version"));
  }
  if (m.version == o.to && !PICKET_MUTANT(fence_begin_once)) {
    PICKET_TRY(JudgeGeneration(m, o.generation));
    if (m.state == ReplicaState::kRecovering || m.state == ReplicaState::kSealed) return BeginStep::kAlreadyBegun;
    return Refuse(Code::kConflict, Name(m) + ": version " + o.to.ToString() + " was not raised by a recovery",
                  "issue a higher version");
  }
  if (m.version < o.from && !PICKET_MUTANT(fence_begin_behind)) {
    return Fail(Error(Code::kReplicaBehind, Name(m) + ": the recovery expects version " + o.from.ToString() +
                                                ", this replica is at " + m.version.ToString())
                    .WithTokens(o.from.value, m.version.value)
                    .WithNextStep("the replica is stale: exclude it"));
  }
  if (m.version > o.to && !PICKET_MUTANT(fence_begin_stale)) {
    return Fail(Error(Code::kStaleVersion, Name(m) + ": the recovery's version " + o.to.ToString() +
                                               " is older than the replica's version " + m.version.ToString())
                    .WithTokens(o.to.value, m.version.value)
                    .WithNextStep("a newer attempt took over; abandon this one"));
  }
  if (o.generation < m.generation && !PICKET_MUTANT(fence_begin_generation)) {
    return Fail(StaleGeneration(m, o.generation));
  }
  if (m.state == ReplicaState::kCreating && !PICKET_MUTANT(fence_begin_state)) {
    return Refuse(Code::kReplicaBehind, Name(m) + ": an incomplete replica cannot take part in a recovery",
                  "exclude it");
  }
  return BeginStep::kBegin;
}

Result<FinishStep> FenceFinishRecovery(const Marks& m, uint64_t known_acked, const FinishTokens& o) {
  PICKET_TRY(JudgePresence(m));
  if (!PICKET_MUTANT(fence_finish_exact)) {
    PICKET_TRY(JudgeVersion(m, o.version));
    PICKET_TRY(JudgeGeneration(m, o.generation));
  }
  if (m.state == ReplicaState::kSealed && m.sealed_generation == o.generation && !PICKET_MUTANT(fence_finish_once)) {
    if (o.length == m.length && o.digest == m.digest) return FinishStep::kAlreadyFinished;
    return Fail(Error(Code::kConflict, Name(m) + ": finish at " + std::to_string(o.length) +
                                           " bytes, but this recovery sealed it at " + std::to_string(m.length) +
                                           (o.length == m.length ? " with another digest" : ""))
                    .WithTokens(o.length, m.length)
                    .WithNextStep("begin a new recovery"));
  }
  if (m.state != ReplicaState::kRecovering && !PICKET_MUTANT(fence_finish_state)) {
    return Refuse(Code::kConflict, Name(m) + ": the replica is " + std::string(StateName(m.state)) + ", not recovering",
                  "begin a new recovery");
  }
  if (o.length < known_acked && !o.truncation && !PICKET_MUTANT(fence_finish_acked)) {
    return Fail(Error(Code::kIntegrity, Name(m) + ": recovery ends at " + std::to_string(o.length) + ", but " +
                                            std::to_string(known_acked) + " bytes are known to be acknowledged")
                    .WithTokens(o.length, known_acked)
                    .WithNextStep("keep every replica and inspect them with 'picket chunk show'"));
  }
  return FinishStep::kFinish;
}

Result<CloneStep> FenceClone(const Marks& m, const CloneTokens& o) {
  if (m.state == ReplicaState::kNone) return CloneStep::kCopy;
  const std::string here = "this server has version " + m.version.ToString() + " (" + std::string(StateName(m.state)) + ")";
  if (o.version < m.version && !PICKET_MUTANT(fence_clone_version)) {
    return Fail(Error(Code::kStaleVersion, Name(m) + ": a copy at version " + o.version.ToString() + ", but " + here)
                    .WithTokens(o.version.value, m.version.value)
                    .WithNextStep("a newer attempt took over; abandon this one"));
  }
  if (o.generation < m.generation && !PICKET_MUTANT(fence_clone_generation)) {
    return Fail(StaleGeneration(m, o.generation));
  }
  if (o.version == m.version && m.state == ReplicaState::kSealed && !PICKET_MUTANT(fence_clone_good)) {
    if (o.length == m.length && o.digest == m.digest) return CloneStep::kAlreadyThere;
    return Refuse(Code::kConflict,
                  Name(m) + ": there is a replica of that version here, sealed with other content (" +
                      std::to_string(m.length) + " bytes)",
                  "keep both, and compare them with 'picket chunk show'");
  }
  if (o.version == m.version && o.attempt <= m.attempt && !PICKET_MUTANT(fence_clone_attempt)) {
    const bool gone = m.state == ReplicaState::kTombstone;
    return Fail(Error(gone ? Code::kStaleVersion : Code::kSuperseded,
                      Name(m) + ": a copy by attempt " + std::to_string(o.attempt.value) + ", but " + here +
                          " from attempt " + std::to_string(m.attempt.value))
                    .WithTokens(o.attempt.value, m.attempt.value)
                    .WithNextStep("start a new attempt"));
  }
  if (m.state == ReplicaState::kTombstone) return CloneStep::kCopy;
  return m.state == ReplicaState::kCreating ? CloneStep::kRestart : CloneStep::kReplace;
}

Status FenceCopy(const Marks& m, const CopyTokens& c) {
  PICKET_TRY(JudgePresence(m));
  PICKET_TRY(JudgeVersion(m, c.version));
  if ((c.instance != m.instance || c.attempt != m.attempt) && !PICKET_MUTANT(fence_copy_instance)) {
    return Fail(Error(Code::kSuperseded, Name(m) + ": a copy into instance " + std::to_string(c.instance.value) +
                                             " of attempt " + std::to_string(c.attempt.value) + ", but this replica is instance " +
                                             std::to_string(m.instance.value) + " of attempt " +
                                             std::to_string(m.attempt.value))
                    .WithTokens(c.instance.value, m.instance.value)
                    .WithNextStep("a newer attempt took over; abandon this one"));
  }
  if (m.state != ReplicaState::kCreating && !PICKET_MUTANT(fence_copy_state)) {
    return Refuse(Code::kConflict, Name(m) + ": the replica is " + std::string(StateName(m.state)) +
                                       " and cannot receive a copy", "wait for the server's next report");
  }
  if (c.length != m.length && !PICKET_MUTANT(fence_copy_length)) {
    return Fail(Error(Code::kOutOfOrder, Name(m) + ": the copy is at offset " + std::to_string(c.length) +
                                             ", the replica ends at " + std::to_string(m.length))
                    .WithTokens(c.length, m.length)
                    .WithNextStep("start a new attempt"));
  }
  return {};
}

Status FenceRestore(const Marks& m, Version version, Generation generation) {
  if (m.state == ReplicaState::kNone) return {};
  if (m.state != ReplicaState::kTombstone && !PICKET_MUTANT(fence_restore_presence)) {
    return Refuse(Code::kConflict, Name(m) + ": there is a replica here, at version " + m.version.ToString(),
                  "delete it first, or leave the other one in quarantine");
  }
  if (version < m.version && !PICKET_MUTANT(fence_restore_version)) {
    return Fail(Error(Code::kStaleVersion, Name(m) + ": the replica in quarantine has version " + version.ToString() +
                                               ", this server has version " + m.version.ToString())
                    .WithTokens(version.value, m.version.value)
                    .WithNextStep("its bytes are out of date: leave it in quarantine"));
  }
  if (generation < m.generation && !PICKET_MUTANT(fence_restore_generation)) {
    return Fail(StaleGeneration(m, generation));
  }
  return {};
}

Status FenceGrant(const Marks& m, const Self& self, Version version, Generation generation) {
  PICKET_TRY(JudgePresence(m));
  PICKET_TRY(JudgeVersion(m, version));
  PICKET_TRY(JudgeGeneration(m, generation));
  PICKET_TRY(JudgeOpen(m));
  return JudgeClean(m, self);
}

Result<DeleteStep> FenceDelete(const Marks& m, Version version, InstanceId instance) {
  if (m.state == ReplicaState::kNone) return DeleteStep::kAlreadyGone;
  if (m.state == ReplicaState::kTombstone) {
    if (version <= m.version) return DeleteStep::kAlreadyGone;
    return Fail(JudgePresence(m).error());
  }
  if (version != m.version && !PICKET_MUTANT(fence_delete_version)) {
    return Fail(Error(version < m.version ? Code::kStaleVersion : Code::kReplicaBehind,
                      Name(m) + ": delete at version " + version.ToString() + ", but the replica has version " + m.version.ToString())
                    .WithTokens(version.value, m.version.value)
                    .WithNextStep("wait for the server's next report"));
  }
  if (instance != m.instance && !PICKET_MUTANT(fence_delete_instance)) {
    return Fail(Error(Code::kConflict, Name(m) + ": delete of instance " + std::to_string(instance.value) +
                                           ", but this replica is instance " + std::to_string(m.instance.value))
                    .WithTokens(instance.value, m.instance.value)
                    .WithNextStep("wait for the server's next report"));
  }
  return DeleteStep::kDelete;
}

}  // namespace picket::cs
