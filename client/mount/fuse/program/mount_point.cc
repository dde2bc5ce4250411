#include "client/mount/fuse/program/mount_point.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/mount.h>
#include <sys/vfs.h>

#include <array>
#include <cstring>
#include <filesystem>
#include <ranges>
#include <thread>

#include "client/mount/fuse/program/bare_directory.h"
#include "client/mount/fuse/program/control.h"
#include "client/mount/fuse/program/job_tag.h"
#include "common/base/shell_word.h"
#include "common/env/posix/mount_info.h"
#include "common/env/posix/process/spawn.h"

namespace picket::fuse {
namespace {

constexpr std::string_view kMountType = "fuse.picket";
constexpr Nanos kProbeTimeout = 3s;      // a process that needs longer counts as alive
constexpr Nanos kSilenceTimeout = 5min;  // a process that is stopping answers at once, however slow the cluster is
constexpr Nanos kJobEndTimeout = 10s;    // twice the time that picket lock gives a job between SIGTERM and SIGKILL
constexpr Nanos kJobEndPoll = 50ms;
constexpr int kMaxLinks = 40;

std::unexpected<Error> Refusal(Code code, std::string cause, std::string next_step) {
  return Fail(Error(code, std::move(cause)).WithNextStep(std::move(next_step)));
}

// Where libfuse looks for it. Empty if it is not installed.
std::string FindFusermount() {
  const char* const path = std::getenv("PATH");
  const std::string directories = fmt::format("/usr/bin:{}", path != nullptr ? path : "/bin");
  for (const auto directory : std::views::split(directories, ':')) {
    std::string program = std::string(directory.begin(), directory.end()) + "/fusermount3";
    if (::access(program.c_str(), X_OK) == 0) return program;
  }
  return "";
}

std::unexpected<Error> BusyMount(const std::string& path) {
  return Refusal(Code::kConflict, "is busy: a process has a file or its working directory there",
                 "find it with: fuser -vm " + ShellWord(path));
}

std::unexpected<Error> AlreadyMounted(const std::string& path) {
  return Refusal(Code::kAlreadyExists, "is already mounted", "unmount it with: picket umount " + ShellWord(path));
}

Status RunFusermount(const std::string& path, bool lazily) {
  const std::string program = FindFusermount();
  if (program.empty()) return Refusal(Code::kUnsupported, "fusermount3 is not installed", "install the package fuse3");
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return Fail(posix::ErrnoError(errno, "run", program));
  const posix::UniqueFd errors(ends[0]);
  const auto child = posix::SpawnProgram(program, {program, lazily ? "-uz" : "-u", "--", path},
                                         {.errors = ends[1], .environment = std::vector<std::string>{"LC_ALL=C"}});
  ::close(ends[1]);
  if (!child) return Fail(posix::ErrnoError(child.error(), "run", program));
  if (posix::AwaitExitStatus(*child) == 0) return {};
  std::string said(8192, '\0');
  said.resize(static_cast<size_t>(std::max<ssize_t>(::read(errors.get(), said.data(), said.size()), 0)));
  if (said.ends_with("Device or resource busy\n")) return BusyMount(path);
  return Fail(Code::kPermissionDenied, "cannot unmount: " + said.substr(0, said.find('\n')));
}

Status Detach(const std::string& path, const MountEntry& entry, bool lazily) {
  if (::umount2(path.c_str(), UMOUNT_NOFOLLOW | (lazily ? MNT_DETACH : 0)) == 0) return {};
  if (errno == EBUSY) return BusyMount(path);
  if (errno != EPERM) return Fail(posix::ErrnoError(errno, "unmount", "it"));
  if (entry.owner == ::getuid()) return RunFusermount(path, lazily);
  return Refusal(Code::kPermissionDenied, fmt::format("was mounted by the user with ID {}", entry.owner),
                 "unmount it as that user or as root");
}

// A process that has just been killed may still have its socket. One in another network namespace has none here.
bool HasDied(const std::string& path, ControlClient* control) {
  if (control->connected()) return control->Ask(kProbeTimeout) == ControlClient::State::kDied;
  if (control->backlog_full()) return false;  // it is suspended, and statfs would wait for it
  struct statfs status = {};
  return ::statfs(path.c_str(), &status) != 0 && (errno == ENOTCONN || errno == ECONNABORTED);
}

// Returns whether that mount has gone in time, and no other has taken its place.
bool AwaitUnmount(const std::string& path, const MountEntry& entry) {
  for (Nanos waited{}; waited < kJobEndTimeout; waited += kJobEndPoll) {
    if (const auto now = FindMount(path); !now || now->source != entry.source) return !now || now->type != kMountType;
    std::this_thread::sleep_for(kJobEndPoll);
  }
  return false;
}

Status VacateMountPoint(const std::string& path, const MountEntry& entry, const std::string& job_tag) {
  if (ControlClient control(entry.device, entry.owner); HasDied(path, &control)) {
    // Its own process may be unmounting it just now.
    if (Status detached = Detach(path, entry, /*lazily=*/true); !detached && FindMount(path)) return detached;
    return {};
  }
  if (!IsOfJob(entry.source)) return AlreadyMounted(path);
  // A job keeps its mount even after it has lost its lock. Without it, the job would write to the local directory.
  if (IsOfEarlierJob(entry.source, job_tag) && AwaitUnmount(path, entry)) return {};
  return Fail(InUseByAnotherJob());
}

}  // namespace

std::optional<MountEntry> FindMount(const std::string& path) {
  std::optional<MountEntry> found;
  for (const posix::MountLine& line : posix::ReadMountInfo().value_or(std::vector<posix::MountLine>())) {
    if (line.path != path) continue;
    MountEntry entry{line.device, line.type, line.source};
    constexpr std::string_view kOwner = ",user_id=";
    if (const size_t at = line.super_options.find(kOwner); at != std::string::npos) {
      entry.owner = static_cast<uid_t>(std::strtoul(line.super_options.c_str() + at + kOwner.size(), nullptr, 10));
    }
    found = std::move(entry);
  }
  return found;
}

Result<std::string> CanonicalMountPoint(const std::string& path) {
  std::error_code error;
  std::filesystem::path at = std::filesystem::absolute(path, error);
  for (int links = 0; !error && links <= kMaxLinks; ++links) {
    while (at.has_relative_path() && (!at.has_filename() || at.filename() == ".")) at = at.parent_path();
    if (!at.has_relative_path() || at.filename() == "..") {
      at = std::filesystem::canonical(at, error);
    } else {
      at = std::filesystem::canonical(at.parent_path(), error) / at.filename();
    }
    if (error) break;
    std::error_code no_link;
    const std::filesystem::path target = FindMount(at) ? "" : std::filesystem::read_symlink(at, no_link);
    if (target.empty()) return at.string();
    at = at.parent_path() / target;
  }
  if (error == std::errc::no_such_file_or_directory) return Fail(Code::kNotFound, "no such directory");
  return Fail(posix::ErrnoError(error ? error.value() : ELOOP, "resolve", "the path"));
}

Status CheckFuse() {
  if (const posix::UniqueFd device(::open("/dev/fuse", O_RDWR | O_CLOEXEC)); !device) {
    const bool missing = errno == ENOENT || errno == ENODEV || errno == ENXIO;
    const std::string cause = fmt::format("FUSE is not available: /dev/fuse: {}", std::strerror(errno));
    return Refusal(Code::kUnsupported, cause,
                   missing ? "run `modprobe fuse` as root, or give the container --device /dev/fuse"
                           : "its usual mode is 0666; in a container, allow the device");
  }
  if (::geteuid() == 0 || !FindFusermount().empty()) return {};
  return Refusal(Code::kUnsupported, "FUSE is not available: fusermount3 is not installed",
                 "install the package fuse3, or mount as root");
}

Result<posix::UniqueFd> PrepareMountPoint(const std::string& path, bool nonempty, const std::string& job_tag) {
  if (const auto entry = FindMount(path); entry && entry->type == kMountType) {
    PICKET_TRY(VacateMountPoint(path, *entry, job_tag));
  }
  auto bare = job_tag.empty() ? posix::UniqueFd() : ClaimBareDirectory(path, kJobEndTimeout);
  if (!bare) return bare;
  std::error_code error;
  const std::filesystem::directory_iterator first(path, error);
  if (error == std::errc::no_such_file_or_directory) {
    return Refusal(Code::kNotFound, "no such directory", "create it with: mkdir -p " + ShellWord(path));
  }
  if (error == std::errc::not_a_directory) return Fail(Code::kNotDirectory, "is not a directory");
  if (error) {
    return Refusal(Code::kPermissionDenied, "cannot read the directory: " + error.message(),
                   "check its owner and mode with: ls -ld " + ShellWord(path));
  }
  if (nonempty || first == std::filesystem::directory_iterator()) return bare;
  return Refusal(Code::kNotEmpty, "is not empty, and a mount would hide its files",
                 job_tag.empty() ? "choose an empty directory, or add -o nonempty"
                                 : "give each run an empty directory of its own");
}

Status CheckStillVacant(const std::string& path) {
  const auto entry = FindMount(path);
  return entry && entry->type == kMountType ? AlreadyMounted(path) : Status();
}

std::optional<MountEntry> FindJobMount(const std::string& path, const std::string& job_tag) {
  auto entry = FindMount(path);
  if (entry && (entry->type != kMountType || !entry->source.ends_with(job_tag))) entry.reset();
  return entry;
}

Status DetachJobMount(const std::string& path, const std::string& job_tag) {
  const auto entry = FindJobMount(path, job_tag);
  return entry ? Detach(path, *entry, /*lazily=*/true) : Status();
}

Result<std::string> Unmount(const std::string& path) {
  const auto entry = FindMount(path);
  if (!entry || entry->type != kMountType) {
    return Refusal(Code::kNotFound, "is not a Picket mount", "list the mounts with: picket mount");
  }
  ControlClient control(entry->device, entry->owner);
  const bool may_unmount = ::getuid() == 0 || ::getuid() == entry->owner;
  const bool died = may_unmount && HasDied(path, &control);
  PICKET_TRY(Detach(path, *entry, /*lazily=*/died));
  const std::string safe = "files that were closed or synced are safe";
  if (died) return "the mount's process had died, so writes that were neither synced nor closed may be lost";
  if (!control.connected()) return "the mount's process cannot be reached from here; its log tells how it ended";
  switch (control.AwaitEnd(kSilenceTimeout)) {
    case ControlClient::State::kMounted:
      return "the mount lives on as a bind mount or in another mount namespace, and its process keeps running";
    case ControlClient::State::kDied:
      return Refusal(Code::kIoError, "was unmounted, but the mount's process died before it had finished",
                     "see its log; " + safe);
    case ControlClient::State::kStopping:
    case ControlClient::State::kSilent:
      return Refusal(Code::kDeadlineExceeded, "was unmounted, but the mount's process does not answer",
                     "continue it if it is stopped; " + safe);
    case ControlClient::State::kFinished:
      break;
  }
  if (control.losses().empty()) return "";
  return Refusal(Code::kIoError,
                 fmt::format("was unmounted, but writes were lost: {}", fmt::join(control.losses(), "; ")),
                 "write these files again");
}

}  // namespace picket::fuse
