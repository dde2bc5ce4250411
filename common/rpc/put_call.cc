#include "common/rpc/put_call.h"

#include <utility>

namespace picket {
namespace {

Task<Result<proto::PutChunksResponse>> ParsedPut(Task<Result<RpcReply>> call, int chunks) {
  PICKET_CO_ASSIGN(reply, co_await std::move(call));
  proto::PutChunksResponse response;
  const bool parsed =
      chunks == 1 ? response.add_sealed()->ParseFromString(reply.body) : response.ParseFromString(reply.body);
  if (!parsed || response.sealed_size() != chunks) {
    co_return Fail(Code::kInternal, "the answer to a put does not parse");
  }
  co_return response;
}

}  // namespace

Task<Result<proto::PutChunksResponse>> CallPut(Channel* channel, const proto::PutChunksRequest& request, Buffer bytes,
                                               Nanos timeout, ProgressReport progress) {
  if (request.chunks_size() != 1) {
    return ParsedPut(channel->Call(proto::PUT_CHUNKS, request.SerializeAsString(), Payload(std::move(bytes)), timeout,
                                   std::move(progress)),
                     request.chunks_size());
  }
  // Protobuf merges concatenated messages, which saves a copy of the chunk's token.
  proto::PutChunkRequest route;
  route.set_target_incarnation(request.target_incarnation());
  *route.mutable_others() = request.others();
  std::string body = request.chunks(0).SerializeAsString();
  route.AppendToString(&body);
  return ParsedPut(
      channel->Call(proto::PUT_CHUNK, std::move(body), Payload(std::move(bytes)), timeout, std::move(progress)), 1);
}

}  // namespace picket
