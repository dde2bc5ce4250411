// One request of a Hadoop or WebHDFS client, as the master sees it: a user, and an id for the change it may make.
// The operations of this folder serve the gateway and the library (picket/hadoop.h).
// Runs on one executor.
#pragma once

#include <string>
#include <utility>

#include "client/core/file_system.h"
#include "client/hadoop/java_exception.h"
#include "client/hadoop/name_mapping.h"

namespace picket::hadoop_rules {

// kInvalidArgument unless `text` is UTF-8, which every string of Picket's protocol must be.
Status CheckText(std::string_view what, std::string_view text);
// Also refuses relative paths. The master checks the rest.
Status CheckPath(std::string_view path);

// Runs a call, and stores its value in `value` unless that is null.
template <class T>
Task<Status> AsStatus(Task<Result<T>> call, T* value = nullptr) {
  PICKET_CO_ASSIGN(result, co_await std::move(call));
  if (value != nullptr) *value = std::move(result);
  co_return Status();
}

class Actor {
 public:
  Actor(FileSystem files, bool deletes_to_trash) : fs(std::move(files)), trash(deletes_to_trash) {}

  const std::string& user() const { return fs.call().user; }
  const std::string& client_address() const { return fs.call().client_address; }
  // Checks the path that the request is about, and sets `path` and `request.path`.
  Status About(const std::string& text);
  // The master's path of an entry in the listing of `path`. A file's own entry has no name.
  std::string PathOfEntry(const std::string& name) const {
    return name.empty() ? path : path + "/" + names.Stored(name);
  }

  FileSystem fs;
  bool trash;
  NameMapping names;  // the operations take and return names as the client sees them
  proto::Conditions conditions;
  RequestInfo request{.user = user(), .host = client_address()};
  std::string path;  // as the master takes it
};

}  // namespace picket::hadoop_rules
