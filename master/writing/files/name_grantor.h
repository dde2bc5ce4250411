// What the handlers of names ask of the name leases, which are built after them. Each call belongs into the step that
// has read or changed the names, after the caller's rights were checked. Runs on the master's executor.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "master/metadata/namespace/namespace.h"

namespace picket {

class NameGrantor {
 public:
  struct Name {
    InodeId directory;
    std::string name;
  };

  virtual ~NameGrantor() = default;

  static bool IsAskedBy(const proto::Caller& caller) { return caller.name_holder().period() != 0; }

  // REQUIRES: the target exists.
  virtual proto::Promises ForLookup(const proto::Caller& caller, const Resolved& at) = 0;
  // `page` is a serialised ListResponse.
  virtual proto::Promises ForListing(const proto::Caller& caller, const Entry& directory, std::string_view page) = 0;
  // For a complete batch that is staged next. It adds or removes `name`, and in a rename removes `from`.
  // A volume's holder needs no promises, but is told the changed directories, because it never fetches them again.
  virtual proto::Promises ForChange(const proto::Caller& caller, const Batch& batch, const Name& name,
                                    const std::optional<Name>& from) = 0;
};

// `grantor` may be null.
template <class Response>
void PromiseAfterChange(NameGrantor* grantor, const proto::Caller& caller, const Batch& batch, InodeId directory,
                        std::string_view name, Response* response,
                        const std::optional<NameGrantor::Name>& from = std::nullopt) {
  if (grantor == nullptr || (!NameGrantor::IsAskedBy(caller) && caller.volume() == 0)) return;
  *response->mutable_promises() = grantor->ForChange(caller, batch, {directory, std::string(name)}, from);
}

}  // namespace picket
