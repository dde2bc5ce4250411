#include "common/rpc/sparse_payload.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "common/env/zeros.h"

namespace picket {
namespace {

size_t PartBytes(size_t payload) { return payload > kMaxFramePayload ? kLargeSparsePartBytes : kSparsePartBytes; }

size_t OmittedBytes(uint64_t parts, size_t part) { return static_cast<size_t>(std::popcount(parts)) * part; }

uint64_t PartAt(size_t offset, size_t part) { return uint64_t{1} << (offset / part); }

}  // namespace

uint64_t ZeroParts(std::string_view payload) {
  constexpr size_t kWorthwhileShare = 16;
  const size_t part = PartBytes(payload.size());
  uint64_t parts = 0;
  for (size_t at = 0; at + part <= payload.size(); at += part) {
    if (IsAllZeros(payload.substr(at, part))) parts |= PartAt(at, part);
  }
  return OmittedBytes(parts, part) * kWorthwhileShare >= payload.size() ? parts : 0;
}

void OmitZeros(Env& env, proto::RpcHeader* header, Payload* payload) {
  if (payload->size() < kSparsePartBytes || payload->file() != nullptr) return;
  const Buffer whole = payload->buffer();
  const uint64_t parts = ZeroParts(whole.view());
  if (parts == 0) return;
  const size_t part = PartBytes(whole.size());
  const Buffer rest = env.Allocate(whole.size() - OmittedBytes(parts, part));
  for (size_t at = 0, kept = 0; at < whole.size(); at += part) {
    if ((parts & PartAt(at, part)) != 0) continue;
    std::memcpy(rest.data() + kept, whole.data() + at, std::min(part, whole.size() - at));
    kept += part;
  }
  header->set_zero_parts(parts);
  header->set_payload_size(static_cast<uint32_t>(whole.size()));
  *payload = rest.empty() ? Payload() : Payload(rest);
}

bool RestoreZeros(Env& env, const proto::RpcHeader& header, Payload* payload) {
  const uint64_t parts = header.zero_parts();
  if (parts == 0) return true;
  const Buffer rest = payload->buffer();
  const size_t size = header.payload_size();
  const size_t part = PartBytes(size);
  if (size > kMaxPutPayload || size != rest.size() + OmittedBytes(parts, part)) return false;
  if (static_cast<size_t>(std::bit_width(parts)) > size / part) return false;
  const Buffer whole = env.Allocate(size);
  for (size_t at = 0, taken = 0; at < size; at += part) {
    if ((parts & PartAt(at, part)) != 0) {
      std::memset(whole.data() + at, 0, part);
    } else {
      std::memcpy(whole.data() + at, rest.data() + taken, std::min(part, size - at));
      taken += part;
    }
  }
  *payload = whole;
  return true;
}

}  // namespace picket
