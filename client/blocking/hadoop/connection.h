// Runs Hadoop's rules on a client's loop, and turns their errors into exceptions. Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "client/blocking/client_loop.h"
#include "client/hadoop/actor.h"
#include "picket/hadoop.h"

namespace picket::client::hadoop {

namespace rules = hadoop_rules;

struct Session::Connection {
  // A function that may keep references to the actor. Its task owns its other arguments.
  template <class T, class... Parameters>
  using Rule = Task<picket::Result<T>> (*)(rules::Actor&, Parameters...);

  // `operation` is a literal with HDFS's name, on which the wording of errors depends. For `kUndo`, see PendingCall.
  template <auto kUndo = nullptr, class T, class... Parameters, class... Arguments>
  Outcome<T> Call(std::string_view operation, std::string_view path, Rule<T, Parameters...> rule,
                  Arguments&&... arguments) const {
    const auto start = [&](rules::Actor& actor) { return rule(actor, std::forward<Arguments>(arguments)...); };
    return Run<T>(operation, path, std::cref(start), kUndo);
  }
  Exception Explain(picket::Error error, std::string_view operation, std::string_view path) const;

  template <class T>
  static Task<picket::Result<T>> Refuse(picket::Error error) {
    co_return Fail(std::move(error));
  }

  template <class T>
  Outcome<T> Run(std::string_view operation, std::string_view path,
                 const std::function<Task<picket::Result<T>>(rules::Actor&)>& rule,
                 typename PendingCall<picket::Result<T>>::Undo undo) const {
    const auto start = [&](FileSystem& files) {
      const auto actor = std::make_shared<rules::Actor>(files, trash);
      actor->request.operation = operation;
      actor->names.escapes_colons = escape_colons;
      const Status valid = actor->About(std::string(path));
      return valid ? KeepingAlive(actor, rule(*actor)) : Refuse<T>(valid.error());
    };
    auto result = loop->Run<picket::Result<T>>(start, undo);
    if (!result) return std::unexpected(Explain(std::move(result).error(), operation, path));
    if constexpr (std::is_void_v<T>) {
      return {};
    } else {
      return std::move(*result);
    }
  }

  std::shared_ptr<ClientLoop> loop;  // as the session's user, under its locks
  bool trash = true;
  bool escape_colons = false;
};

}  // namespace picket::client::hadoop
