#include "client/gateway/auth/gssapi_mechanism.h"

#include <fmt/format.h>

#include <bit>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/printable.h"

namespace picket::gateway {
namespace {

class GssapiMechanism final : public SaslMechanism {
 public:
  GssapiMechanism(std::unique_ptr<GssContext> context, Protection lowest)
      : context_(std::move(context)), lowest_(lowest) {}

  Task<Result<SaslStep>> Step(std::string response) override {
    const Awaited awaited = std::exchange(awaited_, Awaited::kNothing);
    if (awaited == Awaited::kTicket) co_return co_await TakeTicket(std::move(response));
    if (awaited == Awaited::kEmpty && response.empty()) co_return co_await OfferLevels();
    if (awaited == Awaited::kChoice) co_return co_await TakeChoice(std::move(response));
    co_return Fail(Code::kPermissionDenied, "the client sent a message that the GSSAPI exchange does not have");
  }
  Task<Result<std::string>> Wrap(std::string message) override {
    return context_->Wrap(std::move(message), outcome_.level == Protection::kPrivacy);
  }
  Task<Result<std::string>> Unwrap(std::string token) override {
    return context_->Unwrap(std::move(token), outcome_.level == Protection::kPrivacy);
  }

 private:
  enum class Awaited : uint8_t { kTicket, kEmpty, kChoice, kNothing };
  static constexpr unsigned kAllLevels = 7;
  static constexpr size_t kLevelsBytes = 4;  // a mask of levels, then a buffer size

  Task<Result<SaslStep>> TakeTicket(std::string token) {
    PICKET_CO_ASSIGN(client, co_await context_->Accept(std::move(token)));
    outcome_.name = std::move(client.principal);
    outcome_.clear_requests = !client.protects_messages;
    if (client.reply.empty()) co_return co_await OfferLevels();
    awaited_ = Awaited::kEmpty;
    co_return SaslStep{std::move(client.reply)};
  }

  Task<Result<SaslStep>> OfferLevels() {
    const unsigned levels = kAllLevels & ~(std::to_underlying(lowest_) - 1U);
    std::string offer{static_cast<char>(levels), 1, 0, 0};  // with a buffer of 64 KiB
    PICKET_CO_ASSIGN(token, co_await context_->Wrap(std::move(offer), false));
    awaited_ = Awaited::kChoice;
    co_return SaslStep{std::move(token)};
  }

  Task<Result<SaslStep>> TakeChoice(std::string token) {
    PICKET_CO_ASSIGN(choice, co_await context_->Unwrap(std::move(token), false));
    if (choice.size() < kLevelsBytes) co_return Fail(Code::kPermissionDenied, "the client chose no protection level");
    // Go's client sends the whole offer back, and then expects the highest level.
    const unsigned level = std::bit_floor(static_cast<uint8_t>(choice.front()) & kAllLevels);
    if (level < std::to_underlying(lowest_) && !PICKET_MUTANT(gssapi_level)) {
      co_return Fail(Error(Code::kPermissionDenied,
                           fmt::format("the client chose a protection level below {}", ProtectionName(lowest_)))
                         .WithNextStep("set hadoop.rpc.protection to privacy"));
    }
    const std::string acts_as = choice.substr(kLevelsBytes);
    if (!acts_as.empty() && acts_as != outcome_.name) {
      co_return Fail(
          Error(Code::kPermissionDenied, fmt::format("'{}' asks to be authorised as '{}'", Printable(outcome_.name),
                                                     Printable(Abbreviated(acts_as))))
              .WithNextStep("name a proxied user in the connection context, not in SASL"));
    }
    outcome_.level = static_cast<Protection>(level);
    co_return SaslStep{"", outcome_};
  }

  const std::unique_ptr<GssContext> context_;
  const Protection lowest_;
  Awaited awaited_ = Awaited::kTicket;
  SaslOutcome outcome_;
};

}  // namespace

std::unique_ptr<SaslMechanism> NewGssapiMechanism(GssAcceptor& acceptor, const std::string& address,
                                                  Protection lowest) {
  return std::make_unique<GssapiMechanism>(acceptor.NewContext(GssAcceptor::Service::kRpc, address), lowest);
}

}  // namespace picket::gateway
