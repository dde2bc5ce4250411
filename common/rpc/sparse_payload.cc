#include "common/rpc/sparse_payload.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "common/env/zeros.h"

namespace picket {
namespace {

size_t OmittedBytes(uint64_t parts) { return static_cast<size_t>(std::popcount(parts)) * kSparsePartBytes; }

uint64_t PartAt(size_t offset) { return uint64_t{1} << (offset / kSparsePartBytes); }

}  // namespace

uint64_t ZeroParts(std::string_view payload) {
  constexpr size_t kWorthwhileShare = 16;
  uint64_t parts = 0;
  for (size_t at = 0; at + kSparsePartBytes <= payload.size(); at += kSparsePartBytes) {
    if (IsAllZeros(payload.substr(at, kSparsePartBytes))) parts |= PartAt(at);
  }
  return OmittedBytes(parts) * kWorthwhileShare >= payload.size() ? parts : 0;
}

void OmitZeros(Env& env, proto::RpcHeader* header, Payload* payload) {
  if (payload->size() < kSparsePartBytes || payload->file() != nullptr) return;
  const Buffer whole = payload->buffer();
  const uint64_t parts = ZeroParts(whole.view());
  if (parts == 0) return;
  const Buffer rest = env.Allocate(whole.size() - OmittedBytes(parts));
  for (size_t at = 0, kept = 0; at < whole.size(); at += kSparsePartBytes) {
    if ((parts & PartAt(at)) != 0) continue;
    std::memcpy(rest.data() + kept, whole.data() + at, std::min(kSparsePartBytes, whole.size() - at));
    kept += kSparsePartBytes;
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
  if (size > kMaxFramePayload || size != rest.size() + OmittedBytes(parts)) return false;
  if (static_cast<size_t>(std::bit_width(parts)) > size / kSparsePartBytes) return false;
  const Buffer whole = env.Allocate(size);
  for (size_t at = 0, taken = 0; at < size; at += kSparsePartBytes) {
    if ((parts & PartAt(at)) != 0) {
      std::memset(whole.data() + at, 0, kSparsePartBytes);
    } else {
      std::memcpy(whole.data() + at, rest.data() + taken, std::min(kSparsePartBytes, size - at));
      taken += kSparsePartBytes;
    }
  }
  *payload = whole;
  return true;
}

}  // namespace picket
