#include "client/mount/fuse/process_status.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <csignal>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <string_view>

#include "client/mount/types.h"
#include "common/env/posix/fd.h"

namespace picket::fuse {
namespace {

// The numbers on the line that `label` begins. The kernel escapes line breaks in a thread's name.
std::vector<uint32_t> NumbersAfter(std::string_view text, std::string_view label) {
  std::vector<uint32_t> numbers;
  const size_t start = text.find(label);
  if (start == std::string_view::npos) return numbers;
  const char* const end = text.data() + text.size();
  for (const char* at = text.data() + start + label.size(); at < end;) {
    uint32_t number = 0;
    const auto [next, error] = std::from_chars(at, end, number);
    if (error != std::errc()) break;
    numbers.push_back(number);
    if (next == end || (*next != ' ' && *next != '\t')) break;
    at = next + 1;
  }
  return numbers;
}

// 0 if the line is missing.
uint64_t NumberAfter(std::string_view text, std::string_view label, int base) {
  uint64_t number = 0;
  if (const size_t start = text.find(label); start != std::string_view::npos) {
    std::from_chars(text.data() + start + label.size(), text.data() + text.size(), number, base);
  }
  return number;
}

constexpr uint64_t SignalBit(int number) { return uint64_t{1} << (number - 1); }

// The signals that would end the process whose status this is. The kernel turns such a signal into a SIGKILL for each
// thread, but not if it dumps core, or if another signal is already pending.
uint64_t FatalSignalsOf(std::string_view status) {
  constexpr uint64_t kHarmlessByDefault = SignalBit(SIGCHLD) | SignalBit(SIGCONT) | SignalBit(SIGURG) |
                                          SignalBit(SIGWINCH) | SignalBit(SIGSTOP) | SignalBit(SIGTSTP) |
                                          SignalBit(SIGTTIN) | SignalBit(SIGTTOU);
  // A debugger may discard any other signal, and the kernel does so for the first process of a PID namespace.
  const std::vector<uint32_t> ids = NumbersAfter(status, "\nNStgid:\t");
  if (NumberAfter(status, "\nTracerPid:\t", 10) != 0 || (!ids.empty() && ids.back() == 1)) return SignalBit(SIGKILL);
  return ~(kHarmlessByDefault | NumberAfter(status, "\nSigCgt:\t", 16) | NumberAfter(status, "\nSigIgn:\t", 16));
}

// Empty if it cannot be read.
std::string ReadProcFile(const std::string& path) {
  const posix::UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::string text;
  std::array<char, 4096> piece;
  for (auto got = static_cast<ssize_t>(piece.size()); file && got == static_cast<ssize_t>(piece.size());) {
    got = ::read(file.get(), piece.data(), piece.size());
    if (got > 0) text.append(piece.data(), static_cast<size_t>(got));
  }
  return text;
}

// The kernel names callers by their IDs in this process's namespace, which is not always the one that /proc shows.
bool ProcIsOwn() {
  std::array<char, 16> link{};
  return ::readlink("/proc/self", link.data(), link.size() - 1) > 0 && std::to_string(::getpid()) == link.data();
}

// A number of `stat`, by its position in proc_pid_stat(5). REQUIRES: `field` comes after the command's name.
std::optional<int64_t> ReadStatField(uint32_t thread, int field) {
  constexpr int kFirstAfterName = 3;
  std::string text = ReadProcFile("/proc/" + std::to_string(thread) + "/stat");
  std::istringstream fields(text.substr(text.rfind(')') + 1));
  for (int i = kFirstAfterName; i < field; ++i) fields >> text;
  int64_t number = 0;
  return fields >> number ? std::optional(number) : std::nullopt;
}

}  // namespace

bool HasTerminal(uint32_t thread) {
  constexpr int kTerminalField = 7;
  return ReadStatField(thread, kTerminalField).value_or(0) != 0;
}

// The kernel counts a process's start in ticks. Within one tick, a later process has a greater ID.
std::optional<mount::Birth> ReadBirth(uint32_t process) {
  constexpr int kStartTimeField = 22;
  if (process == 0) {
    std::string line;
    timespec now{};
    ::clock_gettime(CLOCK_BOOTTIME, &now);
    std::getline(std::ifstream("/proc/loadavg"), line);
    uint32_t last = 0;
    if (!(std::istringstream(line.substr(line.rfind(' ') + 1)) >> last)) return std::nullopt;
    const int64_t ticks_per_second = ::sysconf(_SC_CLK_TCK);
    return mount::Birth(now.tv_sec * ticks_per_second + now.tv_nsec / (1'000'000'000 / ticks_per_second), last + 1);
  }
  const auto ticks = ReadStatField(process, kStartTimeField);
  return ticks ? std::optional(mount::Birth(*ticks, process)) : std::nullopt;
}

ProcessStatus ReadProcessStatus(uint32_t thread) {
  static const bool kProcIsOwn = ProcIsOwn();
  if (thread == 0 || thread == mount::kHiddenProcess || !kProcIsOwn) return {};
  const std::string text = ReadProcFile("/proc/" + std::to_string(thread) + "/status");
  const uint64_t pending = NumberAfter(text, "\nSigPnd:\t", 16) | NumberAfter(text, "\nShdPnd:\t", 16);
  const uint64_t due = pending & ~NumberAfter(text, "\nSigBlk:\t", 16);
  return {.process = static_cast<uint32_t>(NumberAfter(text, "\nTgid:\t", 10)),
          .parent = static_cast<uint32_t>(NumberAfter(text, "\nPPid:\t", 10)),
          .groups = NumbersAfter(text, "\nGroups:\t"),
          .ending = (due & FatalSignalsOf(text)) != 0,
          .handles_sigint = (due & NumberAfter(text, "\nSigCgt:\t", 16) & SignalBit(SIGINT)) != 0,
          .exiting = !text.empty() && !text.contains("\nVmSize:")};
}

bool HasInodeOpen(uint32_t process, uint64_t inode) {
  std::error_code error;
  std::filesystem::directory_iterator descriptor("/proc/" + std::to_string(process) + "/fdinfo", error);
  for (; !error && descriptor != std::filesystem::directory_iterator(); descriptor.increment(error)) {
    if (NumberAfter(ReadProcFile(descriptor->path()), "\nino:\t", 10) == inode) return true;
  }
  return false;
}

std::function<bool()> WatchProcess(uint32_t process) {
  const std::string path = "/proc/" + std::to_string(process);
  const auto directory = std::make_shared<posix::UniqueFd>(::open(path.c_str(), O_PATH | O_CLOEXEC));
  return [directory] { return ::faccessat(directory->get(), "status", F_OK, 0) == 0; };
}

}  // namespace picket::fuse
