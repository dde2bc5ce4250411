// Whether this master may change anything in the cluster. Set once by the finding that its metadata is not
// the continuation of what a chunkserver has seen (F12): from then on it grants, creates and deletes
// nothing until an operator starts it on the right metadata; reading goes on. An operator may want quiet for a
// while (safe_mode), or the master's disk may be full (metadata_room): then nothing is begun.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "master/metadata/txn/confirmation.h"

namespace picket {

class Serving {
 public:
  // kHistoryLost with the first finding.
  Status Check() const {
    if (lost_) return Fail(*lost_);
    return {};
  }
  void HistoryLost(Error finding) {
    if (!lost_) lost_ = std::move(finding);
  }
  // HistoryGuard keeps it current, and checks it.
  Confirmation& confirmation() { return confirmation_; }
  // Work in the background that changes something is not begun.
  bool quiet() const { return quiet_ || full_ || lapsed_; }
  bool lapsed() const { return lapsed_; }
  void SetQuiet(bool quiet) { quiet_ = quiet; }
  void SetFull(bool full) { full_ = full; }
  void SetLapsed(bool lapsed) { lapsed_ = lapsed; }  // the tenure of a group's active master
  // At startup or manual; SafeMode keeps it current.
  bool safe_mode() const { return safe_mode_; }
  void SetSafeMode(bool safe_mode) { safe_mode_ = safe_mode; }
  // A restore has not yet adopted the newer replicas (I456).
  bool adopting() const { return adopting_; }
  void SetAdopting(bool adopting) { adopting_ = adopting; }
  // The other members of this master's group, for chunkservers to report to.
  const std::vector<std::string>& standbys() const { return standbys_; }
  void SetStandbys(std::vector<std::string> standbys) { standbys_ = std::move(standbys); }
  // The serialised SecurityState for a chunkserver that has the one of that number; empty if it needs none.
  std::string SecurityFor(uint64_t number) const { return number == security_number_ ? "" : security_; }
  void SetSecurity(uint64_t number, std::string state) {
    security_number_ = number;
    security_ = std::move(state);
  }
  // The serialised UserLimits.
  const std::string& user_limits() const { return user_limits_; }
  void SetUserLimits(uint64_t digest, std::string limits) {
    limits_digest_ = digest;
    user_limits_ = std::move(limits);
  }
  // Adds them to the response for a chunkserver or gateway that has others.
  template <class Request, class Response>
  void SendUserLimits(const Request& request, Response* response) const {
    if (request.has_limits_digest() && request.limits_digest() != limits_digest_)
      response->set_user_limits(user_limits_);
  }
  // "serving", or why not.
  std::string Describe() const { return lost_ ? lost_->ToString() : "serving"; }

 private:
  std::optional<Error> lost_;
  bool quiet_ = false;
  bool full_ = false;
  bool lapsed_ = false;
  bool safe_mode_ = false;
  bool adopting_ = false;
  std::vector<std::string> standbys_;
  uint64_t security_number_ = 0;
  std::string security_;
  uint64_t limits_digest_ = 0;
  std::string user_limits_;
  Confirmation confirmation_;
};

}  // namespace picket
