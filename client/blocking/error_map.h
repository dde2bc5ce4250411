// The protocol's errors as the public library's. Pure.
#pragma once

#include "common/base/error.h"
#include "picket/status.h"

namespace picket::client {

ErrorKind KindOf(Code code);
Error Public(const picket::Error& error);

// Passes a value through, an error as its public form.
inline std::unexpected<Error> PublicFailure(const picket::Error& error) { return std::unexpected<Error>(Public(error)); }
// An error with the kind and the name that belong to `code`.
std::unexpected<Error> PublicFailure(Code code, std::string message, std::string next_step = "");

// The same value, or the error in its public form.
template <class T>
Result<T> Published(picket::Result<T> result) {
  return std::move(result).transform_error([](const picket::Error& error) { return Public(error); });
}

template <class T>
Result<> OutcomeOf(const Result<T>& result) {
  return result ? Result<>() : std::unexpected(result.error());
}

}  // namespace picket::client
