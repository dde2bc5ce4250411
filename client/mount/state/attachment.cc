#include "client/mount/state/attachment.h"

#include <algorithm>
#include <ranges>

#include "client/core/volumes.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/log.h"

namespace picket::mount {
namespace {

auto SequencersOf(const CarriedLocks& locks) {
  return locks | std::views::filter([](const auto& lock) { return !lock->released; }) |
         std::views::transform(&CarriedLock::sequencer);
}

}  // namespace

bool Carries(const Client& client, const CarriedLocks& locks) {
  return std::ranges::equal(client->call().sequencers, SequencersOf(locks)) || PICKET_MUTANT(mount_session_locks);
}

Attachment::Attachment(const FileSystem& fs, const Options& options, std::function<void(const Error&)> on_loss)
    : fs_(fs), options_(options), on_loss_(std::move(on_loss)) {}

Task<Status> Attachment::Connect() {
  if (const auto& claim = options_.volume) {
    const Status connected = co_await fs_.Connect();
    if (!connected && (claim->wait == 0ns || !IsRetryable(connected.error().code))) co_return connected;
    co_return co_await Ensure();
  }
  PICKET_CO_TRY(co_await fs_.Connect());
  for (const std::string& sequencer : options_.sequencers) PICKET_CO_TRY(co_await CheckHeld(sequencer));
  co_return Status();
}

Task<Status> Attachment::CheckHeld(std::string sequencer) {
  PICKET_CO_TRY(co_await fs_.UnderLock(sequencer));
  PICKET_CO_ASSIGN(state, co_await fs_.CheckSequencer(sequencer));
  if (state.verdict() == proto::CheckSequencerResponse::FORGED) {
    co_return Fail(Error(Code::kTokenForged, "this cluster has not issued the sequencer")
                       .WithNextStep("give the value that PICKET_SEQUENCER has inside picket lock"));
  }
  if (state.verdict() != proto::CheckSequencerResponse::STALE) co_return Status();
  co_return Fail(Error(Code::kStaleLock, fmt::format("the lock of {} is no longer held: {}",
                                                     Abbreviated(state.sequencer().path()), state.detail()))
                     .WithNextStep("take the lock again"));
}

Task<Result<proto::AttachResponse>> Attachment::Ask(Mono* asked) {
  proto::AttachRequest request;
  request.mutable_limits()->set_soft_ms(options_.soft_limit_ms);
  request.mutable_limits()->set_hard_ms(options_.hard_limit_ms);
  request.set_mount_point(options_.mount_point);
  request.set_root(options_.root);
  request.set_mount_id(options_.mount_id);
  request.mutable_sequencers()->Add(options_.sequencers.begin(), options_.sequencers.end());
  if (const auto& claim = options_.volume) {
    proto::VolumeClaim& sent = *request.mutable_volume();
    sent.set_name(claim->name);
    sent.set_id(claim->id);
    sent.set_granted(claim->granted);
    if (claim->token) sent.set_token(*claim->token);
    co_return co_await volumes::Attach(&fs_, std::move(request), claim->wait, asked);
  }
  const Client client = As(nullptr);
  *asked = env_.Now();
  co_return co_await client->Change<proto::AttachResponse>(proto::ATTACH, std::move(request));
}

Task<Status> Attachment::Ensure() {
  const auto turn = co_await attaching_.Lock();
  if (id_ != 0) co_return Status();
  if (volume_ != 0 && !PICKET_MUTANT(volume_mount_stays_dead)) {
    co_return Fail(Code::kStaleAttachment, "the mount has lost its volume");
  }
  if (detached_) co_return Refuse(std::errc::not_connected, "the mount has stopped");
  Mono asked;
  PICKET_CO_ASSIGN(attached, co_await Ask(&asked));
  volume_ = attached.volume();
  sole_writer_ = volume_ != 0 && !attached.shared_volume();
  const Nanos soft_limit = std::chrono::milliseconds(attached.soft_limit_ms());
  Set(attached.attachment());
  Renewed(asked, soft_limit);
  env_.Spawn(Renew(id_, soft_limit));
  co_return Status();
}

Task<Status> Attachment::Detach() {
  const auto turn = co_await attaching_.Lock();
  detached_ = true;
  if (id_ == 0) co_return Status();
  const Client client = As(nullptr);
  proto::DetachRequest request;
  request.set_attachment(id_);
  Set(0);
  PICKET_CO_TRY(co_await client->Change<proto::DetachResponse>(proto::DETACH, std::move(request)));
  co_return Status();
}

void Attachment::Lose(uint64_t id, const Error& cause) {
  if (id == 0 || id != id_) return;
  PICKET_LOG(env_, kWarning, "the mount has lost its attachment: {}", cause.ToString());
  Set(0);
  on_loss_(cause);
}

void Attachment::Set(uint64_t id) {
  id_ = id;
  clients_.clear();
  changed_.NotifyAll();
}

void Attachment::Renewed(Mono asked, Nanos soft_limit) {
  valid_until_ = asked + soft_limit * 9 / 10;  // the master's clock may run faster
  changed_.NotifyAll();
}

Task<> Attachment::Renew(uint64_t id, Nanos soft_limit) {
  const Nanos period = std::max<Nanos>(soft_limit / 3, 10ms);
  Mono next = valid_until_ - 2 * period;
  while (id_ == id) {
    if (env_.Now() < next) {
      co_await changed_.WaitFor(next - env_.Now());
      continue;
    }
    const Client client = As(nullptr);
    const Mono asked = env_.Now();
    const auto renewed =
        co_await client->Ask<proto::RenewResponse>(proto::RENEW_ATTACHMENT, proto::RenewAttachmentRequest());
    if (id_ != id) co_return;
    if (renewed) {
      Renewed(asked, soft_limit);
    } else if (IsFenced(renewed.error().code) || renewed.error().code == Code::kStaleTimeline) {
      Lose(id, renewed.error());
    } else {
      PICKET_LOG(env_, kWarning, "cannot renew the mount's attachment: {}", renewed.error().ToString());
    }
    next = renewed ? asked + period : env_.Now() + kRetryDelay;
  }
}

Task<> Attachment::Confirm() {
  while (InDoubt()) co_await changed_.Wait();
}

Client Attachment::As(const UserRef& user) {
  if (user && in_volume()) return As(nullptr);  // the attachment is the credential
  if (const auto known = clients_.find(user); known != clients_.end()) return known->second;
  CallContext call = user ? CallContext{user->name, user->group, user->groups} : fs_.call();
  call.attachment = id_;
  call.volume = volume_;
  call.executes = user && user->executes;
  call.deadline = env_.Now() + kForever;
  if (clients_.size() >= kMaxClients) clients_.clear();
  return clients_[user] = std::make_shared<FileSystem>(fs_.As(std::move(call)));
}

UserRef Attachment::Executing(const UserRef& user) {
  if (const auto known = executing_.find(user); known != executing_.end()) return known->second;
  User executing = user ? *user : User{fs_.call().user, fs_.call().group, fs_.call().groups};
  executing.executes = true;
  if (executing_.size() >= kMaxClients) executing_.clear();
  return executing_[user] = std::make_shared<const User>(std::move(executing));
}

Client Attachment::For(const Caller& caller) {
  Client client = As(caller.user);
  if (caller.locks.empty()) return client;
  CallContext call = client->call();
  for (const std::string& sequencer : SequencersOf(caller.locks)) call.sequencers.push_back(sequencer);
  return std::make_shared<FileSystem>(fs_.As(std::move(call)));
}

}  // namespace picket::mount
