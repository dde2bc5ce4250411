#include "bench/fleet/clients.h"

#include "common/env/sync.h"
#include "proto/repair.pb.h"

namespace picket::bench {
namespace {

constexpr uint64_t kClient = 4711;

double Micros(Nanos time) { return std::chrono::duration<double, std::micro>(time).count(); }

}  // namespace

Clients::Clients(Env& env, Shape shape, const MasterList& masters, std::string user)
    : env_(env), shape_(shape), master_(env, masters), user_(std::move(user)) {
  sessions_.set_holder(kClient);
  sessions_.mutable_caller()->set_user(user_);
}

template <class Request>
Request Clients::Signed() {
  Request request;
  if constexpr (requires { request.mutable_caller(); }) request.mutable_caller()->set_user(user_);
  if constexpr (requires { request.mutable_mutation(); }) {
    request.mutable_mutation()->set_client(kClient);
    request.mutable_mutation()->set_sequence(++sequence_);
  }
  return request;
}

Task<> Clients::Look(Clients* self, uint64_t among_files, Nanos every) {
  while (!self->stopped_) {
    const uint64_t file = self->env_.Random() % among_files;
    auto request = self->Signed<proto::StatRequest>();
    request.set_path(Shape::Directory(file) + "/" + Shape::File(file));
    const Mono begun = self->env_.Now();
    auto seen = co_await self->master_.Call<proto::StatResponse>(proto::STAT, request, kTimeout);
    const Nanos took = self->env_.Now() - begun;
    if (seen) self->stats_us_.push_back(Micros(took));
    co_await self->env_.Sleep(std::max<Nanos>((seen ? every : kStatEvery) - took, 0ns));
  }
}

Task<> Clients::MakeDirectory(Clients* self, uint64_t number) {
  proto::MkdirRequest request;
  request.mutable_caller()->set_user(self->user_);
  request.mutable_mutation()->set_client(kClient + 1 + number / Shape::kFilesPerDirectory);
  request.mutable_mutation()->set_sequence(1 + number % Shape::kFilesPerDirectory);
  request.set_path("/bench/new/" + std::to_string(number));
  request.set_parents(true);
  request.set_owner(self->user_);
  request.set_mode(0755);
  if (co_await self->master_.Call<proto::MkdirResponse>(proto::MKDIR, request, kTimeout)) ++self->changes_;
}

Task<> Clients::Change(Clients* self, uint64_t per_second) {
  const Mono begun = self->env_.Now();
  for (uint64_t sent = 0; !self->stopped_; co_await self->env_.Sleep(kStatEvery)) {
    const auto due = static_cast<uint64_t>((self->env_.Now() - begun) / 1ms) * per_second / 1000;
    for (; sent < due && sent < self->changes_ + per_second; ++sent) self->env_.Spawn(MakeDirectory(self, sent));
  }
}

Task<Status> Clients::AwaitActive(Mono deadline) {
  proto::SafeModeRequest request;
  request.set_action(proto::SafeModeRequest::GET);
  for (;; co_await env_.Sleep(kStatEvery)) {
    auto state = co_await master_.Call<proto::SafeModeResponse>(proto::SAFE_MODE, request, kTimeout);
    if (state) co_return Status();
    if (env_.Now() > deadline) co_return Fail(state.error());
  }
}

Task<Status> Clients::AwaitStart(Mono deadline) {
  proto::SafeModeRequest request;
  request.set_action(proto::SafeModeRequest::GET);
  for (;;) {
    auto state = co_await master_.Call<proto::SafeModeResponse>(proto::SAFE_MODE, request, kTimeout);
    if (!state) co_return Fail(state.error());
    if (state->mode() == proto::SafeModeResponse::OFF) co_return Status();
    if (env_.Now() > deadline) co_return Fail(Code::kDeadlineExceeded, state->reason());
    co_await env_.Sleep(200ms);
  }
}

Task<Status> Clients::OpenOne(uint64_t number) {
  const Mono begun = env_.Now();
  auto create = Signed<proto::CreateRequest>();
  create.set_path("/bench/new" + std::to_string(number));
  create.set_owner(user_);
  create.set_holder(kClient);
  auto created = co_await master_.Call<proto::CreateResponse>(proto::CREATE, create, kTimeout);
  if (!created) co_return Fail(created.error());
  auto add = Signed<proto::AddChunkRequest>();
  add.set_inode(created->status().inode());
  add.set_generation(created->generation());
  add.set_holder(kClient);
  auto added = co_await master_.Call<proto::WriteGrant>(proto::ADD_CHUNK, add, kTimeout);
  if (!added) co_return Fail(added.error());
  opened_us_.push_back(Micros(env_.Now() - begun));
  auto* session = sessions_.add_sessions();
  session->set_inode(add.inode());
  session->set_generation(add.generation());
  co_return Status();
}

Task<Status> Clients::OpenSome(Clients* self, uint64_t first, uint64_t count) {
  for (uint64_t number = first; number < count; number += kAtOnce) PICKET_CO_TRY(co_await self->OpenOne(number));
  co_return Status();
}

Task<Result<std::vector<double>>> Clients::OpenFiles(uint64_t count) {
  std::vector<Task<Status>> some;
  for (uint64_t first = 0; first < kAtOnce; ++first) some.push_back(OpenSome(this, first, count));
  PICKET_CO_TRY(co_await AllSucceed(&env_, std::move(some)));
  co_return std::exchange(opened_us_, {});
}

Task<Result<double>> Clients::Renew() {
  const Mono begun = env_.Now();
  auto renewed = co_await master_.Call<proto::RenewResponse>(proto::RENEW, sessions_, kTimeout);
  if (!renewed) co_return Fail(renewed.error());
  if (renewed->lost_inodes_size() > 0) co_return Fail(Code::kInternal, "the master lost sessions");
  co_return Micros(env_.Now() - begun);
}

}  // namespace picket::bench
