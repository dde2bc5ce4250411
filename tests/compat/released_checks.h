// The assertions of the programs that were written against a release's library.
#pragma once

#include <picket/status.h>

#include <cstdlib>
#include <iostream>
#include <source_location>
#include <string_view>
#include <type_traits>
#include <utility>

// Whether all these members have exactly that type.
template <class Type, class... Members, class... Structs>
consteval bool Fields(Members Structs::*...) {
  return (std::is_same_v<Members, Type> && ...);
}

inline void Expect(bool condition, std::string_view what = "unexpected result",
                   std::source_location at = std::source_location::current()) {
  if (condition) return;
  std::cerr << at.file_name() << ":" << at.line() << ": " << what << "\n";
  std::_Exit(1);
}

template <class T>
T Ok(picket::client::Result<T> result, std::source_location at = std::source_location::current()) {
  Expect(result.has_value(), result ? "" : result.error().ToString(), at);
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

template <class T>
void Fails(const picket::client::Result<T>& result, picket::client::ErrorKind kind,
           std::source_location at = std::source_location::current()) {
  Expect(!result, "succeeded", at);
  Expect(result.error().kind == kind, result.error().ToString(), at);
}
