// Up to three files of one chunk each, which COPY_FILE lets share it (docs/protocol/writes.md). They are copied,
// reopened, written, closed and deleted. The master restarts and the chunkservers lose power at any step, any number of
// times. All replicas of a chunk count as one.
//
// Checked:
//   I146  each file has its own content in a chunk that is not garbage, and no chunk outlives its last file
//   I147  a power failure changes no copy, and no file that was closed with a sync
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct SharingRules {
  int copy_closed = 1;       // the source of a copy has no write session
  int copy_synced = 1;       // ... and was sealed with a sync
  int shared_counted = 1;    // a chunk becomes garbage only with its last reference
  int shared_unchanged = 1;  // a shared chunk is not reopened: the file gets a clone first
  int clone_awaited = 1;     // the clone replaces it only when its replicas exist
  int clone_synced = 1;      // ... and are durable
  int clone_rechecked = 1;   // ... and the file still refers to the shared chunk
};
inline constexpr Field<SharingRules> kSharingRules[] = {
    {"copy_closed", &SharingRules::copy_closed},         {"copy_synced", &SharingRules::copy_synced},
    {"shared_counted", &SharingRules::shared_counted},   {"shared_unchanged", &SharingRules::shared_unchanged},
    {"clone_awaited", &SharingRules::clone_awaited},     {"clone_synced", &SharingRules::clone_synced},
    {"clone_rechecked", &SharingRules::clone_rechecked},
};

struct SharingState {
  enum class Record : uint8_t { kNone, kLive, kGarbage };
  struct Chunk {
    Record record = Record::kNone;
    uint8_t references = 0;  // 0: it was never shared
    bool unsynced = false;
    // Of its replicas. 0: there are none.
    uint8_t content = 0;
    uint8_t durable_content = 0;

    bool operator==(const Chunk&) const = default;
  };
  struct File {
    uint8_t chunk = 0;  // 0: the file does not exist
    bool open = false;
    // What its users were promised.
    uint8_t content = 0;
    bool durable = false;
  };
  // ChunkCopier's job for a file, in the master's memory.
  struct Clone {
    uint8_t from = 0;
    uint8_t to = 0;
  };

  std::array<Chunk, 4> chunks;  // from 1. The number of a chunk that has left no trace is used again.
  std::array<File, 3> files;
  std::array<Clone, 3> clones;

  uint64_t Hash() const { return HashBytes(*this); }
};

class SharingModel {
 public:
  using State = SharingState;
  using Step = NamedStep<SharingState>;

  explicit SharingModel(SharingRules rules) : rules_(rules) {}
  State Initial() const;
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State& before, const Step& step) const;
  std::string CheckQuiet(const State&) const { return {}; }
  std::string Describe(const State& state) const;

 private:
  void DropReference(State::Chunk* chunk) const;
  void UseFile(const State& state, size_t file, std::vector<Step>* out) const;
  void Unshare(const State& state, size_t file, std::vector<Step>* out) const;

  const SharingRules rules_;
};

}  // namespace picket::model
