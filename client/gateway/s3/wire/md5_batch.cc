#include "client/gateway/s3/wire/md5_batch.h"

#include <algorithm>
#include <utility>

// OpenSSL's newer interface hides the state, which the lanes have to advance.
#pragma clang diagnostic push
#pragma clang diagnostic ignored "-Wdeprecated-declarations"

namespace picket::gateway::s3 {
namespace {

void StoreLane(const Md5Lane& lane, size_t hashed_bytes, MD5_CTX* context) {
  context->A = lane.state[0];
  context->B = lane.state[1];
  context->C = lane.state[2];
  context->D = lane.state[3];
  const uint64_t bits = (uint64_t{context->Nh} << 32) + context->Nl + (8 * hashed_bytes);
  context->Nl = static_cast<uint32_t>(bits);
  context->Nh = static_cast<uint32_t>(bits >> 32);
}

}  // namespace

Md5Batch::Pending* Md5Batch::Find(const MD5_CTX* owner) {
  const auto found = std::ranges::find(lanes_, owner, &Pending::owner);
  return found == lanes_.end() ? nullptr : &*found;
}

void Md5Batch::Add(MD5_CTX* owner, std::string_view bytes) {
  while (!bytes.empty()) {
    Pending* lane = Find(owner);
    if (lane == nullptr && (streams_ == 1 || owner->num != 0)) {
      const std::string_view now = streams_ == 1 ? bytes : bytes.substr(0, kMd5BlockBytes - owner->num);
      MD5_Update(owner, now.data(), now.size());
      bytes.remove_prefix(now.size());
      continue;
    }
    if (lane == nullptr) lane = Find(nullptr);
    if (lane == nullptr || lane->bytes.size() == kLaneBytes) {
      Flush();
      continue;
    }
    const std::string_view kept = bytes.substr(0, kLaneBytes - lane->bytes.size());
    lane->owner = owner;
    lane->bytes.reserve(kLaneBytes);
    lane->bytes += kept;
    bytes.remove_prefix(kept.size());
  }
}

void Md5Batch::Flush() {
  std::ranges::sort(lanes_, std::greater(), [](const Pending& lane) { return lane.bytes.size(); });
  size_t done = 0;  // of each lane that is left
  for (size_t count = kMd5Lanes; count > 0; --count) {
    Pending& shortest = lanes_[count - 1];
    if (shortest.owner == nullptr) continue;
    if (count > 1) {
      std::array<Md5Lane, kMd5Lanes> work{};
      for (size_t i = 0; i < count; ++i) {
        const MD5_CTX& context = *lanes_[i].owner;
        work[i] = {{context.A, context.B, context.C, context.D}, lanes_[i].bytes.data() + done};
      }
      const size_t blocks = (shortest.bytes.size() - done) / kMd5BlockBytes;
      kernel_(std::span(work).first(count), blocks);
      for (size_t i = 0; i < count; ++i) StoreLane(work[i], blocks * kMd5BlockBytes, lanes_[i].owner);
      done += blocks * kMd5BlockBytes;
    }
    MD5_Update(std::exchange(shortest.owner, nullptr), shortest.bytes.data() + done, shortest.bytes.size() - done);
    shortest.bytes.clear();
  }
}

Md5Stream::Md5Stream(std::shared_ptr<Md5Batch> batch) : batch_(std::move(batch)) {
  MD5_Init(&context_);
  if (batch_) ++batch_->streams_;
}

Md5Stream::~Md5Stream() { Leave(); }

void Md5Stream::Leave() {
  if (!batch_) return;
  if (batch_->Find(&context_) != nullptr) batch_->Flush();
  --batch_->streams_;
  batch_.reset();
}

void Md5Stream::Update(std::string_view bytes) {
  if (batch_) {
    batch_->Add(&context_, bytes);
  } else {
    MD5_Update(&context_, bytes.data(), bytes.size());
  }
}

std::string Md5Stream::Finish() {
  Leave();
  std::array<unsigned char, MD5_DIGEST_LENGTH> digest{};
  MD5_Final(digest.data(), &context_);
  return {digest.begin(), digest.end()};
}

}  // namespace picket::gateway::s3

#pragma clang diagnostic pop
