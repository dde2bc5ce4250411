#include "common/env/posix/process/os_user.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <mutex>
#include <string_view>

#include "common/base/utf8.h"
#include "common/env/posix/process/fork_gate.h"

namespace picket {
namespace {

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

uint32_t OsUmask() {
  constexpr std::string_view kLabel = "\nUmask:";
  std::array<char, 256> head{};  // it is the second line
  // /proc/self has no umask once the main thread has ended.
  if (const int status = open("/proc/thread-self/status", O_RDONLY | O_CLOEXEC); status >= 0) {
    const ssize_t size = read(status, head.data(), head.size() - 1);
    close(status);
    const size_t at = size > 0 ? std::string_view(head.data()).find(kLabel) : std::string_view::npos;
    if (at != std::string_view::npos) return static_cast<uint32_t>(std::strtoul(&head[at + kLabel.size()], nullptr, 8));
  }
  // umask(2) only tells by setting another one. Other threads see that meanwhile, so it is a strict one.
  const posix::ForkGate::LookUp looking_up;
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  const mode_t mask = umask(077);
  umask(mask);
  return mask;
}

}  // namespace picket
