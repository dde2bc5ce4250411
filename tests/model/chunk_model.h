// The protocol of one file with one chunk, or two: grants, mutations, lease recovery, seals, deletes, copies, a
// master that crashes, is restored from a copy, or is taken over (docs/protocol/README.md). Every function adds the
// steps that are possible in a world; search.h goes through all of them.
//
// What a step may break, by name; those of allowed_steps.h too, which the code's events are held to as well:
//   acked-lost    a replica that counts has every acknowledged operation, and no order takes one away
//   seal-digest   sealed replicas that count are equal
//   integrity     no chunk is stopped for bytes that are missing, as none are
//   stale         no replica ceases to count without a commit or a fault
//   deleted       the last replica that counts is not deleted, nor one above the order's version
//   created       no packet creates a replica of a deleted file
//   open-chunk    a closed file has no open chunk
//   reads         a reader is served, everything acknowledged and nothing else
//   cached-reads  a reader with old locations, also at a replaced primary, finds all that was acknowledged when it asked
//                 the master; of appended bytes it sees acknowledged ones only, at their final positions
//   stuck         in a quiet network a fresh recovery, or a grant to the writer, commits
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "tests/model/allowed_steps.h"
#include "tests/model/rules.h"
#include "tests/model/search.h"
#include "tests/model/world.h"

namespace picket::model {

// What happened, told only when a trace is printed.
struct Action {
  const char* text = "";
  int server = -1;
  int number = -1;  // a version, an operation, …
  bool has_message = false;
  Message message = {};

  std::string ToString() const;
};

struct Step {
  Action action;
  World next;
  std::string violation;  // that was noticed when it was made
};

class ChunkModel {
 public:
  using State = World;
  using Step = model::Step;

  explicit ChunkModel(const Configuration& config) : config_(config) {}

  World Initial() const { return InitialWorld(config_); }
  // Every step from here.
  void Successors(const World& world, std::vector<Step>* out);
  // What the step breaks; empty: nothing.
  std::string Check(const World& before, const Step& step) const;
  // What is wrong with a world whatever comes next: nobody can close its file, or go on writing.
  std::string CheckQuiet(const World& world);
  std::string Describe(const World& world) const { return model::Describe(config_, world); }

 private:
  enum class Who { kMaster, kOldMaster };
  static Master& Of(World* w, Who who) { return who == Who::kMaster ? w->master : w->old_master; }
  static const Master& Of(const World& w, Who who) { return who == Who::kMaster ? w.master : w.old_master; }

  void Add(Action action, World next) {
    out_->push_back({std::move(action), std::move(next), std::exchange(violation_, {})});
  }
  // Of the step that is about to be added.
  void Violation(std::string what) {
    if (violation_.empty()) violation_ = std::move(what);
  }
  void Judge(steps::Verdict verdict) {
    if (!verdict) Violation(std::string(verdict.invariant) + ": " + verdict.why);
  }

  // grant.cc
  void BeginGrant(const World& w, Who who);
  void GoOnWithGrant(const World& w, Who who);
  void ReviveForGrant(const World& w, Who who, int chunk);
  void DecideGrant(const World& w, Who who, int chunk);
  void MakeEqual(const World& w, Who who, int chunk, Content target, Mask joiner);
  void CommitGrant(const World& w, Who who, int chunk);
  bool Mint(World* w, Who who, int chunk);
  // An old master's batches fail the journal's compare of epochs.
  bool MayCommit(Who who) const { return who == Who::kMaster || config_.rules.journal_compare == 0; }
  // The replica counts, or has the sealed bytes under a mark that was raised since.
  bool IsGood(const World& w, const Record& record, int chunk, int server) const;
  // Who is asked by an attempt on the chunk.
  Mask Participants(const World& w, const Master& m, int chunk) const;
  // Who of `among` may be a source of content. None yet: others must answer first.
  Mask Sources(const World& w, const Master& m, int chunk, const Attempt& attempt, Mask among) const;
  // What may become the content.
  std::vector<Content> CommonContents(const Attempt& attempt, Mask sources) const;
  // The master would stop a chunk of which less is left than somebody knows to be acknowledged.
  void CheckFloor(int sealed, const Attempt& attempt, Mask among, Content target);
  static Mask RaisedTo(const World& w, int chunk, uint8_t version);

  // recovery.cc
  void BeginRecovery(const World& w, Who who);
  void Truncate(const World& w);
  // `next`: the world `w` with what the recovery is for.
  void Recover(const World& w, World next, Who who, int chunk);
  void GoOnWithRecovery(const World& w, Who who);
  void DecideRecovery(const World& w, Who who, int chunk);
  void CommitRecovery(const World& w, Who who, int chunk);
  Mask ValidIn(const Attempt& recovery, const ChunkRecord& chunk) const;

  // replica.cc
  void Deliver(const World& w, const Message& message);
  void DeliverToReplica(const World& w, const Message& message);
  void DeliverToMaster(const World& w, const Message& message, Who who);
  bool AdmitsOrder(const World& w, const Message& message) const;
  bool Admits(const World& w, const Message& message) const;
  void SetContent(World* w, int chunk, int server, Content content, const char* by);

  // writers.cc
  bool AdmitsPacket(const World& w, const Message& message) const;
  void PacketArrives(const World& w, const Message& message);
  void PassFlushOn(World* w, Message packet) const;
  void FlushIsAnswered(const World& w, const Message& message);
  void PacketIsAnswered(const World& w, const Message& message);
  void WriterSteps(const World& w);
  void Write(const World& w, int chunk, int at, int operation);
  void SendSeal(const World& w, int chunk);

  // files.cc
  void FileSteps(const World& w);
  void CommitSeal(const World& w, int chunk);
  void AddChunk(const World& w, int last);

  // lifecycle.cc
  void DeleteSteps(const World& w, Who who);
  void DeleteFile(const World& w, int chunk);
  void CopySteps(const World& w);
  void DeliverOfLifeCycle(const World& w, const Message& message);
  void CheckLastCopy(const World& w, const Message& order);

  // faults.cc
  // Only deletes and joiners depend on who has reported to the present master.
  bool RegistrationMatters() const {
    return config_.bounds.surplus_deletes + config_.bounds.stale_deletes + config_.bounds.joiners > 0;
  }
  void MasterFaults(const World& w);
  void ServerFaults(const World& w);
  void Restart(const World& w, int server, bool by_power_cut);
  void Damage(const World& w, int server);
  // What was acknowledged and lies on no disk any more, or only where it does not count, is lawfully lost.
  void ForgiveLosses(World* after) const;

  // cached_reader.cc
  void ReaderAsks(const World& w);
  std::string CheckCachedReader(const World& w) const;
  std::string CheckCachedRead(const World& w, int server) const;

  // checks.cc
  std::string CheckCounted(const World& w, int chunk) const;
  std::string CheckNoneCeased(const World& before, const World& after, int chunk) const;
  std::string CheckReaders(const World& w) const;

  const Configuration config_;
  std::vector<Step>* out_ = nullptr;
  std::string violation_;
  HashSet quiet_;  // worlds that CheckQuiet found good
};

inline std::string Name(int server) { return std::string(1, static_cast<char>('A' + server)); }

}  // namespace picket::model
