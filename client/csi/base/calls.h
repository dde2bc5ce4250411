// What the gRPC services share: errors, the log of calls, and the rule of one call at a time for an object.
#pragma once

#include <grpcpp/support/status.h>

#include <expected>
#include <functional>
#include <mutex>
#include <set>
#include <string>

#include "common/base/error.h"
#include "picket/status.h"

namespace picket::csi {

// Its message is what a user reads in an event.
struct Refusal {
  Refusal(grpc::StatusCode c, std::string m) : code(c), message(std::move(m)) {}
  // Implicit, so that PICKET_TRY passes on the errors of either library.
  Refusal(const client::Error& error);
  Refusal(const Error& error);

  grpc::StatusCode code;
  std::string message;
};

template <class T = void>
using Outcome = std::expected<T, Refusal>;

template <class... Args>
std::unexpected<Refusal> Refuse(Args&&... args) {
  return std::unexpected<Refusal>(std::in_place, std::forward<Args>(args)...);
}

// INVALID_ARGUMENT unless the request has that field.
Outcome<> Require(bool present, std::string_view field);

class Calls {
 public:
  using Work = std::function<Outcome<>()>;

  // Has an object to itself. ABORTED while another call has it, as CSI asks.
  class Claim {
   public:
    Claim(Calls& calls, std::string object);
    Claim(const Claim&) = delete;
    Claim& operator=(const Claim&) = delete;
    ~Claim();
    const Outcome<>& outcome() const { return outcome_; }

   private:
    Calls& calls_;
    const std::string object_;
    Outcome<> outcome_;
  };

  // Runs a call under a claim of the object that it changes, and logs it.
  grpc::Status Change(std::string_view call, const std::string& object, const Work& work);
  // Logs only a failure.
  static grpc::Status Query(std::string_view call, std::string_view object, const Work& work);

 private:
  std::mutex mutex_;
  std::set<std::string> busy_;
};

}  // namespace picket::csi
