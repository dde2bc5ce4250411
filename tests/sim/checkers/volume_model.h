// What one holder of a volume has stored, has had accepted, and has tried. It says what the next holder may find.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace picket::sim {

class VolumeFile {
 public:
  // With `bytes` a write at `offset`. Without them the file gets the length `offset`.
  struct Change {
    uint64_t offset = 0;
    std::string bytes = {};
  };

  explicit VolumeFile(std::string stored = "") : accepted_(stored), synced_(std::move(stored)) {}

  // A call begins. It may take effect, in part or whole, until Withdraw says that it was refused.
  void Attempt(Change change) { unsynced_.push_back(std::move(change)); }
  // These two are about the last attempt.
  void Accept();
  void Withdraw() { unsynced_.pop_back(); }
  // All that was accepted is durable.
  void Sync();

  const std::string& accepted() const { return accepted_; }
  bool synced() const { return unsynced_.empty(); }
  // The synced content may have got any part of the later changes. Returns what is wrong with `found`, if anything.
  std::optional<std::string> Complaint(std::string_view found) const;

  uint64_t inode = 0;
  uint32_t mode = 0;
  std::optional<uint32_t> attempted_mode = {};  // of a chmod whose outcome is unknown
  uint64_t reserved = 0;                        // the bytes below it take room already

 private:
  std::string accepted_;
  std::string synced_;
  std::vector<Change> unsynced_;
};

struct FoundFile {
  uint64_t inode = 0;
  uint32_t mode = 0;
  std::string content;
};
using FoundFiles = std::map<std::string, FoundFile>;  // by path in the volume

struct VolumeModel {
  using Names = std::map<std::string, std::shared_ptr<VolumeFile>>;

  static VolumeModel Of(const FoundFiles& found);
  std::optional<std::string> Complaint(const FoundFiles& found) const;

  Names names;
  std::optional<Names> attempted = {};  // after a change of names whose outcome is unknown
};

// Where two contents first differ, for a message. Nothing if they are equal.
std::optional<std::string> DifferenceOf(std::string_view found, std::string_view expected);

}  // namespace picket::sim
