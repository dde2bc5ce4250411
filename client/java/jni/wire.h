// The arguments and results that cross JNI as one byte array; Request.java and Reply.java are the other side. A number
// is 8 bytes in the machine's order. Bytes, UTF-8 text and lists begin with their length. Pure.
//
// JNI's own strings are not used, because its modified UTF-8 spells NUL and emoji differently from Picket's names.
#pragma once

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace picket::java {

// Beyond its end it yields zeros and empty values.
class Decoder {
 public:
  explicit Decoder(std::string bytes) : bytes_(std::move(bytes)) {}

  template <class T>
  T Take() {
    if constexpr (std::integral<T>) {
      int64_t number = 0;
      const std::string_view bytes = Next(sizeof number);
      std::memcpy(&number, bytes.data(), bytes.size());
      return static_cast<T>(number);
    } else if constexpr (std::same_as<T, std::string>) {
      return T(Next(Take<size_t>()));
    } else {
      T list;
      for (size_t left = TakeCount(); left > 0; --left) list.push_back(Take<typename T::value_type>());
      return list;
    }
  }
  // The length of a list.
  size_t TakeCount() { return std::min(Take<size_t>(), bytes_.size()); }

 private:
  std::string_view Next(size_t size) {
    const std::string_view next = std::string_view(bytes_).substr(taken_, size);
    taken_ += next.size();
    return next;
  }

  std::string bytes_;
  size_t taken_ = 0;
};

class Encoder {
 public:
  template <class... T>
  void Put(const T&... values) {
    (PutOne(values), ...);
  }
  void Append(const Encoder& other) { bytes_ += other.bytes_; }
  std::string Finish() { return std::move(bytes_); }

 private:
  void PutOne(std::integral auto value) {
    const auto number = static_cast<int64_t>(value);
    bytes_.append(reinterpret_cast<const char*>(&number), sizeof number);
  }
  void PutOne(std::string_view text) {
    PutOne(text.size());
    bytes_ += text;
  }

  std::string bytes_;
};

}  // namespace picket::java
