// The few rows that a restore must know before it writes anything, gathered as the metadata pass by. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "master/metadata/store/journal.h"
#include "proto/client_master.pb.h"
#include "proto/records.pb.h"
#include "proto/security.pb.h"

namespace picket {

class MetadataOutline {
 public:
  // A page of a backup.
  Status AddRows(std::string_view rows);
  enum class Fit { kOld, kNext, kLater };
  // Applies the log entry if it is the next one. kLater also stands for an entry of another history.
  Fit Follow(const std::string& entry);

  LogPosition position() const { return position_; }
  record::Activation LastActivation() const;
  uint64_t Counter(std::string_view name) const;
  proto::SecurityState Security() const;
  std::vector<proto::Hop> Chunkservers() const;
  // Those that are not revoked.
  std::vector<std::string> Superusers() const;

 private:
  static bool IsWanted(std::string_view key, std::string_view value);

  LogPosition position_;
  std::map<std::string, std::string, std::less<>> rows_;
};

}  // namespace picket
