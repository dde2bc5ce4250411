// Calls to the master that outlast its restarts: each is repeated over reconnects, with growing delays,
// until it has an answer or its deadline passes; a mutation always under the same MutationId.
//
// Until the master answered for the first time a call waits at most connect_timeout, and then fails with
// kUnavailable, naming the address and what to check. Requests about paths say who asks. Runs on one executor.
#pragma once

#include <concepts>
#include <memory>
#include <span>
#include <string>

#include "client/core/session/batcher.h"
#include "client/core/session/mutation_ids.h"
#include "client/core/session/peer_table.h"
#include "client/core/session/requester.h"
#include "client/core/session/spare_reservation.h"
#include "common/base/error.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/rpc/master_channel.h"
#include "common/rpc/message_bytes.h"
#include "proto/client_master.pb.h"
#include "proto/rpc.pb.h"

namespace picket {

// What the MasterClients of several users share.
struct MasterConnection {
  MasterConnection(Env& env, const MasterList& master, Nanos timeout) : channel(env, master), connect_timeout(timeout) {}
  MasterChannel channel;
  PeerTable peers;
  const Nanos connect_timeout;
  bool reached = false;
  uint64_t revision = 0;  // the newest that a response has had
};

// One user's requests, mutation IDs and batches.
class MasterClient {
 public:
  MasterClient(Env& env, const MasterList& master, ClientId client, Nanos connect_timeout, const proto::Caller& caller = {})
      : MasterClient(env, std::make_shared<MasterConnection>(env, master, connect_timeout), client, caller) {}
  MasterClient(Env& env, std::shared_ptr<MasterConnection> connection, ClientId client, const proto::Caller& caller)
      : env_(env), client_(client), connection_(std::move(connection)), caller_(caller.SerializeAsString()) {}
  // For other calls of the same user. It shares the client ID and the mutation IDs.
  MasterClient(const MasterClient& user, const proto::Caller& caller)
      : env_(user.env_), client_(user.client_), connection_(user.connection_), caller_(caller.SerializeAsString()),
        sequence_(user.sequence_) {}
  MasterClient(const MasterClient&) = delete;

  const Endpoint& endpoint() const { return channel_.endpoint(); }
  MasterChannel& channel() { return channel_; }
  PeerTable& peers() { return connection_->peers; }
  ClientId client() const { return client_; }
  uint64_t newest_revision() const { return connection_->revision; }  // of all responses so far
  SpareReservation& spare() { return sequence_->spare; }
  // When the master last said that work for which a request waits is progressing.
  Mono progressed() const { return progressed_; }

  // HELLO: is there a master?
  Task<Status> FirstContact(Mono deadline);

  // A request that may be executed any number of times.
  template <class Response, class Request>
  Task<Result<Response>> Read(proto::Method method, const Request& request, Mono deadline) {
    return Typed<Response>(this, method, Serialized(request), deadline);
  }
  // The same for who parses the answer itself.
  template <class Request>
  Task<Result<std::string>> ReadBytes(proto::Method method, const Request& request, Mono deadline) {
    return Send(method, {Serialized(request), deadline});
  }
  // Also notes which of the chunkservers that the client is sent to are congested.
  template <class Response>
  bool Parse(const std::string& bytes, Response* response) const {
    if (!response->ParseFromString(bytes)) return false;
    if constexpr (requires { response->revision(); }) {
      connection_->revision = std::max<uint64_t>(connection_->revision, response->revision());
    }
    if constexpr (std::same_as<Response, proto::WriteGrant> || std::same_as<Response, proto::GetFileResponse>) {
      NoteHops(*response);
    }
    if constexpr (requires { response->reserved().chain(); }) {
      for (const proto::Hop& member : response->reserved().chain()) NoteHop(member);  // a put may begin at any
    }
    return true;
  }
  Error DoesNotParse() const {
    return Error(Code::kCorrupt, "the answer of the master at " + endpoint().ToString() + " does not parse");
  }
  // A change: the id that every request for it bears, as long as it is wanted.
  class Mutation {
   public:
    Mutation(MasterClient* client, proto::MutationId id) : client_(client), id_(std::move(id)) {}
    Mutation(Mutation&& o) noexcept : client_(std::exchange(o.client_, nullptr)), id_(std::move(o.id_)) {}
    Mutation& operator=(Mutation&&) = delete;
    ~Mutation() {
      if (client_ != nullptr) client_->Done(id_.sequence());
    }
    const proto::MutationId& id() const { return id_; }

   private:
    MasterClient* client_;
    proto::MutationId id_;
  };
  // Waits while too many are open.
  Task<Mutation> NewMutation();

  // A request with an effect, under a new ID unless `id` is given. kOvertaken only if the task's requester may have left.
  template <class Response, class Request>
  Task<Result<Response>> Mutate(proto::Method method, Request request, Mono deadline,
                                const proto::MutationId* id = nullptr) {
    while (id == nullptr && ids_.full()) co_await done_.Wait();
    const Mutation mutation(id == nullptr ? this : nullptr, id == nullptr ? ids_.Next() : *id);
    *request.mutable_mutation() = mutation.id();
    Requester* const requester = co_await CurrentRequester();
    Queued change{Serialized(request), deadline, Request::kMutationFieldNumber, requester};
    auto response = Parsed<Response>(co_await SendChange(method, std::move(change)));
    if constexpr (requires { response->revision(); }) {
      if (response && requester != nullptr) requester->NoteChange(response->revision());
    }
    co_return response;
  }

  // How long one attempt waits for its answer before the connection is doubted.
  static constexpr Nanos kAttemptTimeout = 15s;

 private:
  void Done(uint64_t sequence) {
    const bool full = ids_.full();
    ids_.Done(sequence);
    if (full) done_.NotifyAll();
  }
  // With who asks, where that matters.
  template <class Request>
  std::string Serialized(const Request& request) const {
    std::string bytes;
    bytes.reserve(request.ByteSizeLong() + kFieldHeadRoom + caller_.size());
    request.AppendToString(&bytes);
    if constexpr (requires { request.caller(); }) AppendField(Request::kCallerFieldNumber, caller_, &bytes);
    return bytes;
  }
  void NoteHop(const proto::Hop& hop) const;
  void NoteHops(const proto::WriteGrant& grant) const;
  void NoteHops(const proto::GetFileResponse& file) const;
  static bool SendAgain(Code code);
  Error NoMaster(const Error& cause) const;
  struct Queued {
    std::string body;
    Mono deadline;
    int mutation_field = 0;          // of a change
    Requester* requester = nullptr;  // null once the body says that it has left
    // The body for the next attempt.
    const std::string& Body();
  };
  // Repeats an overtaken change for as long as it is wanted (master_client_order.cc).
  Task<Result<std::string>> SendChange(proto::Method method, Queued change);
  // Concurrent requests for whole files share a FILE_BATCH (master_client_batch.cc). Others are sent alone.
  Task<Result<std::string>> Send(proto::Method method, Queued request);
  // For a FILE_BATCH, `items` are added to the request under the number `item_field`.
  Task<Result<std::string>> SendAlone(proto::Method method, Queued request, std::span<Queued> items = {}, int item_field = 0);
  Task<std::vector<Result<std::string>>> SendBatch(proto::Method method, std::vector<Queued> requests);

  template <class Response>
  static Task<Result<Response>> Typed(MasterClient* self, proto::Method method, std::string body, Mono deadline) {
    auto reply = co_await self->Send(method, {std::move(body), deadline});
    co_return self->Parsed<Response>(std::move(reply));
  }
  template <class Response>
  Result<Response> Parsed(Result<std::string> reply) const {
    if (!reply) return Fail(std::move(reply).error());
    Result<Response> response;
    if (!Parse(*reply, &*response)) return Fail(DoesNotParse());
    return response;
  }

  Env& env_;
  const ClientId client_;
  const std::shared_ptr<MasterConnection> connection_;
  const std::string caller_;  // serialised, for every request about a path
  MasterChannel& channel_ = connection_->channel;
  struct Sequence {
    Sequence(Env& env, ClientId client) : ids(client), done(env) {}
    MutationIds ids;
    Signal done;
    SpareReservation spare;
  };
  const std::shared_ptr<Sequence> sequence_ = std::make_shared<Sequence>(env_, client_);
  MutationIds& ids_ = sequence_->ids;
  Signal& done_ = sequence_->done;
  Mono progressed_;
  Batcher<proto::Method, Queued, Result<std::string>> batches_{env_, std::bind_front(&MasterClient::SendBatch, this)};
};

}  // namespace picket
