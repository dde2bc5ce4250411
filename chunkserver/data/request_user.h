// For whom a request uses a chunkserver's memory (RpcServer::UserOf). Pure.
#pragma once

#include <optional>
#include <string_view>

#include "common/rpc/server.h"
#include "proto/data.pb.h"
#include "proto/put.pb.h"

namespace picket::cs {

// What another chunkserver may have passed on is nobody's, because two servers could otherwise wait for each other.
inline std::optional<std::string_view> UserOfRequest(const RpcRequest& request) {
  using User = std::optional<std::string_view>;
  if (request.identity != nullptr && request.identity->role == Role::kChunkserver) return std::nullopt;
  const auto writer = [&request](const proto::WriteToken& token, bool passed_on) -> User {
    if (passed_on && request.identity == nullptr) return std::nullopt;
    return token.user().empty() ? token.account() : token.user();
  };
  switch (request.method) {
    case proto::READ:
      return request.As<proto::ReadRequest>().token().user();
    case proto::WRITE_PACKET: {
      const auto& packet = request.As<proto::WritePacketRequest>();
      return writer(packet.token(), packet.forwarded());
    }
    case proto::APPEND_RECORD:
    case proto::APPEND_RECORDS:
      return writer(request.As<proto::AppendRecordRequest>().token(), false);
    case proto::PUT_CHUNK: {
      const auto& put = request.As<proto::PutChunkRequest>();
      return writer(put.token(), put.others().empty() && !put.only_replica());
    }
    case proto::PUT_CHUNKS: {
      const auto& puts = request.As<proto::PutChunksRequest>();
      if (puts.chunks().empty()) return std::nullopt;
      return writer(puts.chunks(0).token(), puts.others().empty() && !puts.chunks(0).only_replica());
    }
    default:
      return std::nullopt;
  }
}

}  // namespace picket::cs
