// The check `encryption`: collects what the running servers report of their directories. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/identity/encryption_watch.h"
#include "master/operations/status/check_results.h"

namespace picket {

class EncryptionSurvey {
 public:
  explicit EncryptionSurvey(bool required = false) : required_(required) {}

  // `server`: "gateway 10.0.0.7:8020".
  void Add(const std::string& server, const EncryptionReports& directories);
  void NoteForeignEtcd() { foreign_etcd_ = true; }
  void Judge(CheckResults& results) const;

 private:
  bool required_;
  bool foreign_etcd_ = false;
  std::map<std::string_view, uint64_t> directories_;  // by EncryptionName
  uint64_t failures_ = 0;
  std::vector<std::string> findings_;  // the first of them
};

}  // namespace picket
