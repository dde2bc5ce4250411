#include "common/env/posix/process/os_user.h"

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <fstream>

#include "common/base/utf8.h"
#include "common/env/posix/process/fork_gate.h"

namespace picket {
namespace {

constexpr uint32_t kUsualUmask = 022;
constexpr size_t kEntryBytesMax = 64 << 20;  // a group's entry holds the names of all its members

// The name that getpwuid_r or getgrgid_r finds, or the number if there is none that the protocol can carry.
template <class Entry, class Id>
std::string NameOfId(int (*look_up)(Id, Entry*, char*, size_t, Entry**), char* Entry::* name, Id id) {
  const posix::ForkGate::LookUp looking_up;
  std::vector<char> buffer(16 << 10);
  Entry entry{};
  Entry* found = nullptr;
  int error = 0;
  while ((error = look_up(id, &entry, buffer.data(), buffer.size(), &found)) == EINTR ||
         (error == ERANGE && buffer.size() < kEntryBytesMax)) {
    if (error == ERANGE) buffer.resize(4 * buffer.size());
  }
  return error == 0 && found != nullptr && IsUtf8(found->*name) ? found->*name : std::to_string(id);
}

std::string GroupName(gid_t id) { return NameOfId(getgrgid_r, &group::gr_name, id); }

std::vector<gid_t> SupplementaryGroups() {
  while (true) {
    std::vector<gid_t> ids(static_cast<size_t>(std::max(getgroups(0, nullptr), 1)));
    const int count = getgroups(static_cast<int>(ids.size()), ids.data());
    if (count < 0 && errno == EINVAL) continue;  // another thread added groups between the two calls
    ids.resize(static_cast<size_t>(std::max(count, 0)));
    return ids;
  }
}

}  // namespace

std::string OsUser() { return NameOfId(getpwuid_r, &passwd::pw_name, geteuid()); }

std::vector<std::string> OsGroups(size_t limit) {
  std::vector<std::string> names{GroupName(getegid())};
  for (gid_t id : SupplementaryGroups()) {
    if (names.size() >= limit) break;
    if (id != getegid()) names.push_back(GroupName(id));
  }
  return names;
}

std::vector<std::string> OsGroupsOf(const std::string& user, size_t limit) {
  std::vector<char> buffer(64 << 10);
  passwd entry{};
  passwd* found = nullptr;
  while (getpwnam_r(user.c_str(), &entry, buffer.data(), buffer.size(), &found) == EINTR) {
  }
  if (found == nullptr) return {};
  // If there are more, getgrouplist fails, but has filled the array.
  std::vector<gid_t> ids(limit);
  int count = static_cast<int>(limit);
  getgrouplist(user.c_str(), entry.pw_gid, ids.data(), &count);
  ids.resize(std::min(limit, static_cast<size_t>(std::max(count, 0))));
  std::vector<std::string> names{GroupName(entry.pw_gid)};
  for (const gid_t id : ids) {
    if (id != entry.pw_gid && names.size() < limit) names.push_back(GroupName(id));
  }
  return names;
}

// umask(2) only tells by setting another one, which the other threads would see.
uint32_t OsUmask() {
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("Umask:")) return static_cast<uint32_t>(std::strtoul(line.c_str() + 6, nullptr, 8)) & 0777;
  }
  return kUsualUmask;
}

}  // namespace picket
