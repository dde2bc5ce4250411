// The position of an S3 listing, and its rules for the prefix, the delimiter and the size of a page. Pure.
//
// Keys are UTF-8, which has no byte 0xff. So `text + kAfterAll` sorts after every key that begins with `text`.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/mutation.h"

namespace picket {

class ListingCursor {
 public:
  static constexpr char kAfterAll = '\xff';
  static constexpr uint32_t kMaxEntries = 1001;
  static constexpr size_t kMaxBytes = size_t{384} << 10;

  // From a ListKeysRequest or a ListUploadsRequest, which must outlive it.
  template <class Request>
  explicit ListingCursor(const Request* request)
      : prefix_(request->prefix()),
        delimiter_(request->delimiter()),
        start_after_(request->start_after()),
        room_(request->limit() == 0 ? kMaxEntries : std::min(request->limit(), kMaxEntries)),
        position_(prefix_) {
    if (!position_.empty() && position_.back() != '\0') {
      --position_.back();
      position_ += kAfterAll;
    }
    Pass(start_after_);
  }

  std::string_view prefix() const { return prefix_; }
  // Everything up to and including it is done.
  const std::string& position() const { return position_; }
  void Pass(std::string_view key) {
    if (key > position_) position_ = key;
  }
  void PassAllOf(std::string_view prefix) { Pass(std::string(prefix) + kAfterAll); }
  bool HasPassedAllOf(std::string_view prefix) const {
    if (!position_.starts_with(prefix)) return position_ > prefix;
    return position_.size() > prefix.size() && position_[prefix.size()] == kAfterAll;
  }

  // The common prefix that stands for the key; empty if there is none.
  std::string_view Fold(std::string_view key) const {
    const size_t at = delimiter_.empty() ? std::string_view::npos : key.find(delimiter_, prefix_.size());
    return at == std::string_view::npos ? std::string_view() : key.substr(0, at + delimiter_.size());
  }
  // Passes a common prefix, and returns whether it belongs on this page.
  bool TakeCommonPrefix(std::string_view common) {
    PassAllOf(common);
    return common > start_after_ || PICKET_MUTANT(s3_prefix_once);
  }

  void CountEntry(size_t bytes) {
    bytes_ += bytes;
    room_ = bytes_ < kMaxBytes ? room_ - 1 : 0;
  }
  // For so many more entries.
  uint32_t room() const { return room_; }

 private:
  std::string_view prefix_;
  std::string_view delimiter_;
  std::string_view start_after_;
  uint32_t room_;
  size_t bytes_ = 0;
  std::string position_;
};

}  // namespace picket
