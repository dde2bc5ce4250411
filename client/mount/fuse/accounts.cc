#include "client/mount/fuse/accounts.h"

#include <grp.h>
#include <pwd.h>

#include <system_error>
#include <vector>

#include "common/base/crc32c.h"
#include "common/base/number.h"
#include "common/base/utf8.h"

namespace picket::fuse {
namespace {

constexpr size_t kNssThreads = 2;
constexpr size_t kMaxNssEntryBytes = 64 << 20;  // a group's entry holds the names of all its members

struct Account {
  std::string name;
  uint32_t id = 0;
};
Account AccountOf(const passwd& entry) { return {entry.pw_name, entry.pw_uid}; }
Account AccountOf(const group& entry) { return {entry.gr_name, entry.gr_gid}; }

// `ask` is getpwuid_r or one of its three relatives.
template <class Entry, class Key>
Result<std::optional<Account>> AskNss(int (*ask)(Key, Entry*, char*, size_t, Entry**), Key key) {
  std::vector<char> buffer(16 << 10);
  Entry entry{};
  Entry* found = nullptr;
  int error = 0;
  while ((error = ask(key, &entry, buffer.data(), buffer.size(), &found)) == ERANGE &&
         buffer.size() < kMaxNssEntryBytes) {
    buffer.resize(4 * buffer.size());
  }
  if (found != nullptr) return AccountOf(*found);
  // getpwnam(3) lists these as ways to say "not found".
  if (error == 0 || error == ENOENT || error == ESRCH || error == EBADF || error == EPERM) return std::nullopt;
  return Fail(Code::kUnavailable, "cannot look up a user or group: " + std::generic_category().message(error));
}

Result<std::string> AskForName(AccountMap::Database database, const uint32_t& id) {
  PICKET_ASSIGN(found, database == AccountMap::Database::kUsers ? AskNss(getpwuid_r, id) : AskNss(getgrgid_r, id));
  return found && IsUtf8(found->name) ? found->name : std::to_string(id);
}

std::optional<uint32_t> IdOfNumber(const std::string& name) {
  const uint32_t id = ParseNumber<uint32_t>(name).value_or(UINT32_MAX);
  // "007" is another user than "7", and the kernel takes -1 for no ID at all.
  if (std::to_string(id) != name || id == UINT32_MAX) return std::nullopt;
  return id;
}

Result<std::optional<uint32_t>> AskForId(AccountMap::Database database, const std::string& name) {
  PICKET_ASSIGN(found, database == AccountMap::Database::kUsers ? AskNss(getpwnam_r, name.c_str())
                                                                : AskNss(getgrnam_r, name.c_str()));
  if (found) return found->id;
  return IdOfNumber(name);
}

}  // namespace

AccountMap::AccountMap(PosixEnv& env, Database database)
    : env_(env), database_(database), threads_(env, env.loop(), "nss", kNssThreads) {}

template <class Key, class Value>
Task<Result<Value>> AccountMap::Find(std::map<Key, Cached<Value>>* cache, Key key,
                                     Result<Value> (*ask)(Database, const Key&)) {
  if (const auto known = cache->find(key); known != cache->end()) {
    if (env_.Now() < known->second.expires) co_return known->second.value;
    known->second.expires = env_.Now() + kCacheFor;  // one caller asks again, and the others do not wait
  }
  std::move_only_function<Result<Value>()> work = [ask, database = database_, key] { return ask(database, key); };
  Result<Value> answer = co_await threads_.Run(std::move(work));
  if (!answer) {
    if (const auto known = cache->find(key); known != cache->end()) co_return known->second.value;
    co_return answer;
  }
  if (cache->size() >= kMaxCached) cache->clear();
  (*cache)[key] = {*answer, env_.Now() + kCacheFor};
  co_return answer;
}

Task<Result<std::string>> AccountMap::NameOf(uint32_t id) {
  if (only_numbers_) co_return std::to_string(id);
  if (pinned_ && pinned_->first == id) co_return pinned_->second;
  co_return co_await Find(&names_, id, AskForName);
}

Task<Result<std::optional<uint32_t>>> AccountMap::IdOf(std::string name) {
  if (only_numbers_) co_return IdOfNumber(name);
  if (pinned_ && pinned_->second == name) co_return pinned_->first;
  co_return co_await Find(&ids_, std::move(name), AskForId);
}

std::optional<uint32_t> AccountMap::CachedIdOf(const std::string& name, uint32_t unknown) const {
  if (only_numbers_) return IdOfNumber(name).value_or(unknown);
  if (pinned_ && pinned_->second == name) return pinned_->first;
  const auto known = ids_.find(name);
  if (known == ids_.end() || env_.Now() >= known->second.expires) return std::nullopt;
  return known->second.value.value_or(unknown);
}

Task<Result<uint32_t>> AccountMap::IdInAcl(std::string name) {
  PICKET_CO_ASSIGN(known, co_await IdOf(name));
  if (known) co_return *known;
  // It begins at a hash, so that mounts almost always agree.
  constexpr uint32_t kRange = UINT32_MAX - 1 - kFirstSubstitute;
  for (uint32_t at = Crc32c(name) % kRange;; at = (at + 1) % kRange) {
    const uint32_t id = kFirstSubstitute + at;
    if (!substitutes_.contains(id) && substitutes_.size() >= kMaxSubstitutes) break;
    if (substitutes_.try_emplace(id, name).first->second == name) co_return id;
  }
  co_return Fail(Code::kUnsupported, "ACLs have too many names that this machine does not know");
}

Task<Result<std::string>> AccountMap::NameInAcl(uint32_t id) {
  if (const auto substitute = substitutes_.find(id); substitute != substitutes_.end()) co_return substitute->second;
  co_return co_await NameOf(id);
}

}  // namespace picket::fuse
