// A channel to whichever master is active. With a single master it is a plain Channel.
//
// In a group, calls go to the member that was last known to be active. When it refuses with NOT_ACTIVE, loses the
// connection or stays silent, every member is asked with AWAIT_ACTIVE. As soon as one says that it is active, the
// old connection is closed, which ends the calls on it, and later calls go to the new one. Repeating is the caller's.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/rpc/client.h"

namespace picket {

class MasterChannel {
 public:
  // Without a response for this long, the other members are asked.
  static constexpr Nanos kSilence = 500ms;

  MasterChannel(Env& env, const MasterList& masters);
  ~MasterChannel();
  MasterChannel(const MasterChannel&) = delete;

  // Where the next call goes.
  const Endpoint& endpoint() const;
  bool connected() const;
  // The addresses of all known masters.
  std::string Describe() const;

  Task<Result<RpcReply>> Call(proto::Method method, std::string body, Payload payload, Nanos timeout);
  template <class Response>
  Task<Result<Response>> Call(proto::Method method, const google::protobuf::MessageLite& request, Nanos timeout) {
    return Parsed<Response>(Call(method, request.SerializeAsString(), Payload(), timeout), endpoint());
  }
  // HELLO, from which the group's members are learned.
  Task<Result<proto::HelloResponse>> Hello(Nanos timeout);
  // Further members, as the active master of `epoch` named them.
  void Learn(const std::vector<std::string>& members, uint32_t epoch);
  // Whether any master, active or not, has said who it is.
  bool heard() const;
  // Why a member last said that it is not active; null once an active master has answered.
  const Error* last_refusal() const;

  // Counts how often an active master has been found.
  uint64_t found() const;
  // Sleeps, but hardly longer than until found() differs from `since`.
  Task<> Pause(Nanos delay, uint64_t since);
  // Keeps asking the other members while nothing is wrong, and calls `on_found` whenever found() rises.
  void WatchAlways(std::string cluster, std::function<void()> on_found);

 private:
  struct State;
  static Error Garbled(const Endpoint& from);
  template <class Response>
  static Task<Result<Response>> Parsed(Task<Result<RpcReply>> call, Endpoint from) {
    PICKET_CO_ASSIGN(reply, co_await std::move(call));
    Response response;
    if (!response.ParseFromString(reply.body)) co_return Fail(Garbled(from));
    co_return response;
  }

  const std::shared_ptr<State> state_;  // shared with the tasks, which may outlive the channel
};

}  // namespace picket
