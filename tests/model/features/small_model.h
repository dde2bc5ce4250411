// Parts that several feature models share.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <string>
#include <type_traits>

namespace picket::model {

template <class T>
uint64_t HashBytes(const T& value) {
  static_assert(std::has_unique_object_representations_v<T>);
  uint64_t hash = 0x9E3779B97F4A7C15ull;
  for (const uint8_t byte : std::bit_cast<std::array<uint8_t, sizeof(T)>>(value)) {
    hash = std::rotl(hash ^ byte * 0x9FB21C651E98DF25ull, 27) * 0xD6E8FEB86659FD93ull;
  }
  return hash ^ hash >> 32;
}

// One line of a trace, such as "member 2 restarts".
struct NamedAction {
  const char* who;
  size_t number;  // 0: there is only one
  const char* text;

  std::string ToString() const { return who + (number == 0 ? "" : " " + std::to_string(number)) + " " + text; }
};

template <class State>
struct NamedStep {
  NamedAction action;
  State next;
  const char* violation = "";
};

}  // namespace picket::model
