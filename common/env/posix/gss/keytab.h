// Reads a Kerberos keytab. Blocks.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "common/base/error.h"

struct _krb5_context;  // NOLINT(bugprone-reserved-identifier): MIT's names
struct _krb5_kt;       // NOLINT(bugprone-reserved-identifier)

namespace picket::posix {

// kInvalidArgument, with the cause and a next step, if the file cannot be read, is not a keytab or has no keys.
Result<std::set<std::string>> PrincipalsInKeytab(const std::string& path);

// A keytab in memory with the keys of some of a file's principals. It lacks those that cannot be read.
class KeytabSelection {
 public:
  KeytabSelection(const std::string& path, const std::function<bool(const std::string& principal)>& selected);
  ~KeytabSelection();
  KeytabSelection(const KeytabSelection&) = delete;

  // By which the library finds it, while this object lives.
  const std::string& name() const { return name_; }

 private:
  const std::string name_;
  _krb5_context* context_ = nullptr;
  _krb5_kt* keytab_ = nullptr;
};

}  // namespace picket::posix
