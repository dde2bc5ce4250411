#include "client/cli/dev/state.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

namespace picket::cli::dev {
namespace {

constexpr int kFormat = 1;
constexpr int kGroupFormat = 2;  // release 0.1.0 must not manage a cluster with a group of masters
constexpr int kSecureFormat = 3;
constexpr int kEtcdTlsFormat = 4;  // without security; release 0.6.0 would start such an etcd without TLS

int FormatOf(const State& state) {
  if (state.secure) return kSecureFormat;
  if (state.etcd_peer_tls) return kEtcdTlsFormat;
  return state.is_group() ? kGroupFormat : kFormat;
}

}  // namespace

size_t State::count(std::string_view role) const {
  return static_cast<size_t>(std::ranges::count(members, role, &Member::role));
}

std::vector<Member> State::WithRole(std::string_view role) const {
  std::vector<Member> found = members;
  std::erase_if(found, [role](const Member& member) { return member.role != role; });
  return found;
}

std::string State::Addresses(std::string_view role) const {
  std::string list;
  for (const Member& member : WithRole(role)) list += (list.empty() ? "" : ",") + member.address();
  return list;
}

void State::Grow(size_t chunkservers) {
  if (members.empty()) members.push_back({"master", "master"});
  GrowRole("chunkserver", chunkservers);
}

void State::GrowRole(const std::string& role, size_t wanted) {
  size_t end = 0;
  for (const std::string_view listed : {"master", "etcd", "chunkserver"}) {
    end += count(listed);
    if (listed == role) break;
  }
  for (size_t number = count(role) + 1; number <= wanted; ++number) {
    members.insert(members.begin() + static_cast<ptrdiff_t>(end++), Member{fmt::format("{}-{}", role, number), role});
  }
}

std::vector<Member> State::ResizeGateways(size_t count) {
  while (gateways() < count) members.push_back({fmt::format("gateway-{}", gateways() + 1), "gateway"});
  const auto first = members.end() - static_cast<ptrdiff_t>(gateways() - count);
  std::vector<Member> removed(first, members.end());
  members.erase(first, members.end());
  return removed;
}

DevResult<State> LoadState(const Layout& layout) {
  std::error_code error;
  if (access(layout.state_file().c_str(), R_OK) != 0 && errno == EACCES) {
    return DevFail(kExitPermission, layout.directory(),
                   "permission denied; run picket dev as its owner, or choose another directory with --dir");
  }
  if (!std::filesystem::exists(layout.directory(), error) || std::filesystem::is_empty(layout.directory(), error)) {
    return DevFail(kExitNotFound, layout.directory(), "no local cluster here; make one: picket dev up");
  }
  std::ifstream file(layout.state_file());
  const auto json = nlohmann::json::parse(file, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object() || !json.contains("picket_dev") || !json.contains("members")) {
    return DevFail(kExitConflict, layout.directory(),
                   "not a directory of picket dev (no picket-dev.json); choose another one with --dir");
  }
  if (const auto& format = json["picket_dev"]; !format.is_number_integer() || format < kFormat || format > kEtcdTlsFormat) {
    return DevFail(kExitConflict, layout.directory(),
                   fmt::format("made by another version of picket dev (format {}, this is {})",
                               json["picket_dev"].dump(), kEtcdTlsFormat));
  }
  State state;
  for (const auto& member : json["members"]) {
    state.members.push_back({member.value("name", ""), member.value("role", ""), member.value("port", uint16_t{0}),
                             member.value("http_port", uint16_t{0}), member.value("data_port", uint16_t{0}),
                             member.value("s3_port", uint16_t{0}), member.value("plain_peer_port", uint16_t{0})});
  }
  state.settings = json.value("settings", decltype(state.settings){});
  state.group_created = json.value("group_created", false);
  state.secure = json["picket_dev"] == kSecureFormat;
  state.admit = json.value("admit", "");
  state.owner_only = json.value("owner_only", false);
  state.etcd_peer_tls = state.secure || json["picket_dev"] == kEtcdTlsFormat;
  if (state.members.empty()) return DevFail(kExitConflict, layout.state_file(), "names no processes; it is damaged");
  return state;
}

DevResult<> SaveState(const Layout& layout, const State& state) {
  nlohmann::ordered_json json{{"picket_dev", FormatOf(state)}, {"members", nlohmann::ordered_json::array()}};
  for (const Member& member : state.members) {
    json["members"].push_back(
        {{"name", member.name}, {"role", member.role}, {"port", member.port}, {"http_port", member.http_port}});
    if (member.has_data_port()) json["members"].back()["data_port"] = member.data_port;
    if (member.is_gateway()) json["members"].back()["s3_port"] = member.s3_port;
    if (member.plain_peer_port != 0) json["members"].back()["plain_peer_port"] = member.plain_peer_port;
  }
  json["settings"] = state.settings;
  if (!state.admit.empty()) json["admit"] = state.admit;
  json["owner_only"] = state.owner_only;
  if (state.is_group()) json["group_created"] = state.group_created;
  return WriteFile(layout.state_file(), json.dump(2) + "\n");
}

DevResult<LocalFd> LockState(const Layout& layout) {
  const int fd = open(layout.lock_file().c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
  if (fd < 0) return DevFail(kExitFailure, layout.lock_file(), strerror(errno));
  LocalFd lock(fd);
  if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
    return DevFail(kExitConflict, layout.directory(), "another picket dev command is running in this directory; wait until it finishes");
  }
  return lock;
}

DevResult<> WriteSecretFile(const std::string& path, const std::string& content) {
  unlink(path.c_str());
  const LocalFd fd(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  const bool written =
      fd && write(fd.get(), content.data(), content.size()) == std::ssize(content) && fsync(fd.get()) == 0;
  if (!written) return DevFail(kExitFailure, path, fmt::format("could not be written: {}", strerror(errno)));
  return {};
}

DevResult<> WriteFile(const std::string& path, const std::string& content) {
  const std::string partial = path + ".new";
  std::ofstream file(partial, std::ios::trunc);
  file << content;
  file.close();
  if (!file || rename(partial.c_str(), path.c_str()) != 0) {
    return DevFail(kExitFailure, path, fmt::format("could not be written: {}", strerror(errno)));
  }
  return {};
}

}  // namespace picket::cli::dev
