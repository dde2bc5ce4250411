// The parts of released_program.cc, and their assertions.
#pragma once

#include <picket/client.h>

#include <cstdlib>
#include <iostream>
#include <source_location>
#include <string_view>
#include <type_traits>
#include <utility>

void UseFiles(picket::client::Client& client);
void UseLocks(picket::client::Client& client, const picket::client::Options& options);
void UseHadoop(picket::client::Client& client, const picket::client::Options& options);
void Administer(picket::client::Client& client, const picket::client::Options& options);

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
