#include "client/cli/engine/copy/accounts.h"

#include <grp.h>
#include <pwd.h>

#include <cerrno>
#include <cstdint>
#include <map>
#include <mutex>
#include <vector>

#include "common/base/number.h"

namespace picket::cli {
namespace {

constexpr size_t kFirstEntryBytes = 4 << 10;
constexpr size_t kMaxEntryBytes = 256 << 20;

struct Account {
  std::string name;
  uint32_t id = 0;
};

Account AccountOf(const passwd& entry) { return {entry.pw_name, entry.pw_uid}; }
Account AccountOf(const group& entry) { return {entry.gr_name, entry.gr_gid}; }

// `get` is one of the getpw*_r and getgr*_r functions, which report ERANGE when the entry does not fit the buffer.
template <class Key, class Entry>
std::optional<Account> FindAccount(int (*get)(Key, Entry*, char*, size_t, Entry**), Key key) {
  for (size_t size = kFirstEntryBytes; size <= kMaxEntryBytes; size *= 2) {
    std::vector<char> buffer(size);
    Entry entry{};
    Entry* found = nullptr;
    const int error = get(key, &entry, buffer.data(), buffer.size(), &found);
    if (error == ERANGE || error == EINTR) continue;
    if (found == nullptr) break;
    return AccountOf(entry);
  }
  return std::nullopt;
}

// Each caller has its own cache, because each lambda has its own type.
template <class Key, class Find>
std::optional<Account> CachedAccount(const Key& key, Find find) {
  static std::mutex mutex;
  static std::map<Key, std::optional<Account>> cache;
  const std::lock_guard lock(mutex);
  const auto [entry, added] = cache.try_emplace(key);
  if (added) entry->second = find();
  return entry->second;
}

std::optional<uint32_t> IdOrNumber(const std::optional<Account>& account, const std::string& name) {
  if (account) return account->id;
  const auto id = ParseNumber<uint32_t>(name);
  // chown takes the largest id for "unchanged".
  return id == UINT32_MAX ? std::nullopt : id;
}

}  // namespace

std::string LocalUserName(uid_t id) {
  const auto account = CachedAccount(id, [id] { return FindAccount(getpwuid_r, id); });
  return account ? account->name : std::to_string(id);
}

std::string LocalGroupName(gid_t id) {
  const auto account = CachedAccount(id, [id] { return FindAccount(getgrgid_r, id); });
  return account ? account->name : std::to_string(id);
}

std::optional<uid_t> LocalUserId(const std::string& name) {
  return IdOrNumber(CachedAccount(name, [&name] { return FindAccount(getpwnam_r, name.c_str()); }), name);
}

std::optional<gid_t> LocalGroupId(const std::string& name) {
  return IdOrNumber(CachedAccount(name, [&name] { return FindAccount(getgrnam_r, name.c_str()); }), name);
}

}  // namespace picket::cli
