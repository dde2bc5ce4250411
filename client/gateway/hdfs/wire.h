// The framing of Hadoop RPC and of data transfer packets. Pure.
//
// A "delimited" message has its length before it as a varint. Fixed-width integers are big-endian.
#pragma once

#include <string>
#include <string_view>

#include "client/gateway/hadoop/rules.h"
#include "common/base/error.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

void AppendDelimited(const google::protobuf::MessageLite& message, std::string* out);
std::string Delimited(const google::protobuf::MessageLite& message);
// kInvalidArgument, naming `what`.
Status ParseMessage(std::string_view what, std::string_view bytes, google::protobuf::MessageLite* message);

// ---- RPC: a frame is a four-byte length and delimited messages

inline constexpr uint32_t kRpcVersion = 9;
inline constexpr size_t kMaxRpcFrameBytes = 1 << 20;
inline constexpr int32_t kContextCallId = -3;
inline constexpr int32_t kPingCallId = -4;
inline constexpr int32_t kSaslCallId = -33;

struct RpcFrame {
  hadoop::RequestHeader header;
  hadoop::MethodHeader method;  // of a call, whose id is not negative
  std::string_view body;        // the request, the connection context or the SASL message
};
// `bytes`: without the length. Fills `frame` as far as it gets.
Status ParseRpcFrame(std::string_view bytes, RpcFrame* frame);
// Of a success.
hadoop::ResponseHeader ResponseHeaderFor(const hadoop::RequestHeader& request);
// With the length. `body` may be null.
std::string RpcResponseFrame(const hadoop::ResponseHeader& header, const google::protobuf::MessageLite* body);

enum SaslState : uint8_t { kSaslSuccess, kSaslNegotiate, kSaslInitiate, kSaslChallenge, kSaslResponse, kSaslWrap };
std::string SaslResponseFrame(SaslState state, hadoop::Sasl message);

// ---- data transfer: a packet is four bytes of length, two of header length, the header, checksums and data

inline constexpr char kDataTransferVersion = 28;
enum DataOp : uint8_t { kWriteBlock = 80, kReadBlock = 81, kBlockChecksum = 85, kTransferBlock = 86 };

inline constexpr size_t kPacketPrefixBytes = 6;
inline constexpr size_t kMaxPacketBytes = 16 << 20;  // of checksums and data, as in HDFS
inline constexpr size_t kMaxPacketHeaderBytes = 256;
inline constexpr int64_t kHeartbeat = -1;  // as a sequence number

enum OpStatus : uint32_t { kOpSuccess = 0, kOpError = 1, kOpChecksumError = 2, kOpBadToken = 5, kOpUnsupported = 7 };

// How many bytes follow the prefix. REQUIRES: prefix.size() == kPacketPrefixBytes.
Result<size_t> PacketSize(std::string_view prefix);
// Returns the length of the data, which ends `rest`. kCorrupt if it does not match its checksums.
// REQUIRES: rest.size() == *PacketSize(prefix); unit > 0.
Result<size_t> ParsePacket(std::string_view prefix, std::string_view rest, CrcType type, uint32_t unit,
                           hadoop::PacketHeader* header);
// Everything of a packet but its data.
std::string PacketHead(const hadoop::PacketHeader& header, std::string_view crcs);

}  // namespace picket::gateway
