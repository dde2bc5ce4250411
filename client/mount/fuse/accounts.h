// Translates between the kernel's user and group IDs and the cluster's names, through NSS.
//
// An ID without a name is its decimal number, and such a number is that ID again. Lookups may block, as on LDAP, so
// they run on threads of their own and are cached. Use it on the loop.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "common/env/posix/posix_env.h"

namespace picket::fuse {

class AccountMap {
 public:
  enum class Database : uint8_t { kUsers, kGroups };
  static constexpr size_t kMaxCached = 16'384;  // in each direction
  static constexpr uint32_t kFirstSubstitute = 0xF000'0000;
  static constexpr size_t kMaxSubstitutes = 65'536;
  static constexpr Nanos kCacheFor = 1min;

  AccountMap(PosixEnv& env, Database database);

  // For a volume: every ID is its number, and no name is known.
  void UseOnlyNumbers() { only_numbers_ = true; }
  // Fixes one pair, whatever NSS says.
  void Pin(uint32_t id, std::string name) { pinned_.emplace(id, std::move(name)); }
  // While NSS fails, both keep their last answer. Without one they fail with kUnavailable.
  Task<Result<std::string>> NameOf(uint32_t id);
  // nullopt: this machine does not know the name.
  Task<Result<std::optional<uint32_t>>> IdOf(std::string name);
  // The same from the cache alone, with `unknown` for such a name. Nothing: call IdOf.
  std::optional<uint32_t> CachedIdOf(const std::string& name, uint32_t unknown) const;

  // The same for the entries of an ACL. There, a name that this machine does not know gets a substitute ID from
  // kFirstSubstitute on, so that a program that copies the ACL keeps the entry. kUnsupported if none is free.
  Task<Result<uint32_t>> IdInAcl(std::string name);
  Task<Result<std::string>> NameInAcl(uint32_t id);

 private:
  template <class Value>
  struct Cached {
    Value value;
    Mono expires;
  };
  template <class Key, class Value>
  Task<Result<Value>> Find(std::map<Key, Cached<Value>>* cache, Key key, Result<Value> (*ask)(Database, const Key&));

  Env& env_;
  const Database database_;
  bool only_numbers_ = false;
  posix::WorkerPool threads_;
  std::optional<std::pair<uint32_t, std::string>> pinned_;
  std::map<uint32_t, Cached<std::string>> names_;
  std::map<std::string, Cached<std::optional<uint32_t>>> ids_;
  std::map<uint32_t, std::string> substitutes_;
};

}  // namespace picket::fuse
