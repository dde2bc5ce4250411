// One chunk with two replicas is converted to RS(2,1) on four hosts (docs/protocol/erasure-coding.md). Meanwhile its
// file is written, copied or put into a snapshot, and deleted. The master restarts at any step, encoders finish
// arbitrarily late, one of them computes wrong parity, the hosts lose power, and one host is destroyed.
//
// Checked:
//   I371  no read and no rebuild uses a wrong byte
//   I376  a coded chunk and its fragments never change
//   I377  a coding is of the chunk's present content
//   I379  a file's chunk has its fragments, however many other files were deleted
//   I383  no whole replica is deleted unless each fragment is right and durable (also I378 and I382)
//   I384  the loss of one host loses no file
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct CodingRules {
  int coded_is_shared = 1;           // a writer of a coded chunk gets a decoded copy
  int coding_new_ids = 1;            // each attempt has its own fragment IDs
  int coding_same_content = 1;       // the commit finds the version that was coded
  int coding_no_session = 1;         // ... and no write session
  int coding_verified = 1;           // ... and follows a decoding from the stored parity
  int fragments_synced = 1;          // a fragment is durable before its builder answers
  int fragments_distinct = 1;        // fragments count by distinct index
  int coded_excess = 1;              // each deletion of a whole replica counts the fragments again
  int decode_checked = 1;            // decoded bytes are compared with the recorded checksums
  int fragments_last_reference = 1;  // fragments go with the chunk's record, not with a file
  int fragment_hosts = 1;            // each fragment goes to another host
};
inline constexpr auto kCodingRules = std::to_array<Field<CodingRules>>({
    {"coded_is_shared", &CodingRules::coded_is_shared},
    {"coding_new_ids", &CodingRules::coding_new_ids},
    {"coding_same_content", &CodingRules::coding_same_content},
    {"coding_no_session", &CodingRules::coding_no_session},
    {"coding_verified", &CodingRules::coding_verified},
    {"fragments_synced", &CodingRules::fragments_synced},
    {"fragments_distinct", &CodingRules::fragments_distinct},
    {"coded_excess", &CodingRules::coded_excess},
    {"decode_checked", &CodingRules::decode_checked},
    {"fragments_last_reference", &CodingRules::fragments_last_reference},
    {"fragment_hosts", &CodingRules::fragment_hosts},
});

struct CodingState {
  static constexpr size_t kData = 2;
  static constexpr size_t kFragments = 3;
  static constexpr size_t kHosts = 4;
  static constexpr size_t kAttempts = 2;
  static constexpr uint8_t kWrong = 9;  // a content that the chunk never has

  struct Fragment {
    uint8_t hosts = 0;    // a bit for each host that has it
    uint8_t content = 0;  // of the chunk that it was computed from
    bool durable = false;
  };
  // A BUILD_FRAGMENT command that has not ended. It outlives the master that sent it.
  struct Build {
    uint8_t host = 0;  // as a bit; 0: there is no command
    uint8_t content = 0;
  };
  struct Attempt {
    std::array<Fragment, kFragments> fragments;
    std::array<Build, kFragments> builds;
  };

  // The chunk's record. A write raises `content`, which stands for the version too.
  uint8_t content = 1;
  uint8_t coding = 0;  // the number of the attempt that was committed
  bool open = false;
  bool in_file = true;
  bool in_copy = false;  // or in a snapshot
  bool was_copied = false;
  uint8_t replicas = 0b0011;  // the hosts with a whole replica

  std::array<Attempt, kAttempts> attempts;
  uint8_t attempts_begun = 0;
  // In the master's memory.
  uint8_t converting = 0;  // the number of the attempt
  uint8_t coded_content = 0;
  bool verified = false;

  uint8_t lost_host = 0;
  bool encoder_failed = false;

  uint64_t Hash() const { return HashBytes(*this); }
};

class CodingModel {
 public:
  using State = CodingState;
  using Step = NamedStep<CodingState>;

  explicit CodingModel(CodingRules rules) : rules_(rules) {}
  static State Initial() { return {}; }
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State& before, const Step& step) const;
  static std::string CheckQuiet(const State& /*state*/) { return {}; }
  static std::string Describe(const State& state);

 private:
  // Which attempt's fragments have the IDs of attempt `number`.
  size_t IdsOf(size_t number) const { return rules_.coding_new_ids != 0 ? number - 1 : 0; }
  void UseFiles(const State& state, std::vector<Step>* out) const;
  void Convert(const State& state, std::vector<Step>* out) const;
  void Encode(const State& state, std::vector<Step>* out) const;
  void Maintain(const State& state, std::vector<Step>* out) const;

  CodingRules rules_;
};

}  // namespace picket::model
