// The network's contract over a local socket: without TLS and at both levels, on the loop and on I/O threads.
#include "tests/contract/tls/tls_fixture.h"

namespace picket::contract {
namespace {

class LocalFixture final : public EnvFixture {
 public:
  LocalFixture(std::optional<TlsPolicy> policy, posix::Offload offload)
      : nodes_({.tls = {.bytes_per_key = 300'000}, .offload = offload, .socket_dirs = {sockets_.dir(0)}}) {
    if (policy) PICKET_CHECK(env(0).net().SetCredentials(TestCa().For(Role::kChunkserver), *policy).has_value());
  }

  Env& env(size_t node) override { return nodes_.env(node); }
  std::string host(size_t node) override { return nodes_.host(node); }
  std::string dir(size_t node) override { return nodes_.dir(node); }
  bool Run(size_t node, Task<> task, Nanos limit) override { return nodes_.Run(node, std::move(task), limit); }
  // Nothing can listen on port 0, so TCP is no way to it.
  Listening Listen(size_t node) override {
    const Endpoint address(host(node), 0, ServerId(++listeners_));
    return {env(node).net().ListenLocally(address).value(), address};
  }

 private:
  PosixFixture sockets_;  // only for its directory
  PosixFixture nodes_;
  uint64_t listeners_ = 0;
};

enum class LocalLevel : uint8_t { kPlain, kClear, kEncrypted };

template <LocalLevel Level, posix::Offload When>
std::unique_ptr<EnvFixture> MakeLocalFixture(size_t /*nodes*/) {
  const TlsPolicy policy{.encrypt_locally = Level == LocalLevel::kEncrypted};
  return std::make_unique<LocalFixture>(Level == LocalLevel::kPlain ? std::nullopt : std::optional(policy), When);
}

template <posix::Offload When>
auto LocalLevels() {
  return testing::Values(Implementation{"plain", MakeLocalFixture<LocalLevel::kPlain, When>},
                         Implementation{"authenticate", MakeLocalFixture<LocalLevel::kClear, When>},
                         Implementation{"encrypt", MakeLocalFixture<LocalLevel::kEncrypted, When>});
}

}  // namespace

INSTANTIATE_TEST_SUITE_P(Local, NetContract, LocalLevels<posix::Offload::kWhenBusy>());
INSTANTIATE_TEST_SUITE_P(LocalThreads, NetContract, LocalLevels<posix::Offload::kEveryStep>());

}  // namespace picket::contract
