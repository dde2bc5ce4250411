#include "client/mount/fuse/program/command_line.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <map>
#include <ranges>

#include "common/base/number.h"
#include "common/base/printable.h"
#include "common/base/utf8.h"
#include "common/base/volume_paths.h"
#include "common/identity/sequencer_text.h"
#include "common/obs/nearest.h"
#include "common/obs/units.h"

namespace picket::fuse {

const char* const kUsage = R"(Mount a Picket cluster through FUSE. Most people run `picket mount` instead.

Usage:
  picket-mount [MASTERS]:/PATH DIRECTORY [--foreground] [-o OPTION,...]
  picket-mount --unmount DIRECTORY

Options of -o:
  ro, allow_other, trash, nonempty, dev, suid, noexec, sync, encrypt, cache_names,
  config=FILE, credentials=DIRECTORY, replication=N, soft_limit=DURATION,
  hard_limit=DURATION, stop_timeout=DURATION, cache_timeout=DURATION,
  write_buffer=SIZE, read_buffer=SIZE, max_nodes=N, metrics=ADDRESS,
  log=FILE, log_level=LEVEL, sequencer=TEXT, inherit_locks, with_dev, with_suid,
  grant=ID, wait=DURATION

See picket-mount(8).
)";

namespace {

constexpr uint64_t kMaxReplicas = 16;  // the master refuses more
constexpr Nanos kLongestWait = std::chrono::years(20);
constexpr Nanos kHelperWait = 2min;  // as for a mount in the foreground in nfs(5)
constexpr std::string_view kKernelOptions[] = {"ro",   "rw",     "dev",  "nodev", "suid",    "nosuid",
                                               "exec", "noexec", "sync", "async", "dirsync", "allow_other"};
// mount(8) acts on these itself, or they make no difference here.
constexpr std::string_view kIgnoredOptions[] = {
    "",         "defaults",   "auto",        "noauto",   "nofail",     "_netdev", "user",     "users",
    "nouser",   "owner",      "group",       "comment",  "atime",      "noatime", "diratime", "nodiratime",
    "relatime", "norelatime", "strictatime", "lazytime", "nolazytime", "silent",  "loud"};

// REQUIRES: `min` is at least 1.
Status ParseCount(std::string_view text, uint64_t min, uint64_t max, uint64_t* into) {
  *into = ParseNumber<uint64_t>(text).value_or(0);
  if (*into >= min && *into <= max) return {};
  return Fail(Code::kInvalidArgument, fmt::format("use a number from {} to {}", min, max));
}

Status ParseLimit(std::string_view text, uint32_t* into_ms) {
  const auto limit = ParseDuration(text);
  if (!limit || *limit < 1s || *limit > 24h) return Fail(Code::kInvalidArgument, "use a duration from 1s to 24h");
  *into_ms = static_cast<uint32_t>(*limit / 1ms);
  return {};
}

Status ParseCacheTimeout(std::string_view text, Nanos* into) {
  const auto timeout = ParseDuration(text);
  if (!timeout || *timeout < 0s || *timeout > 1s) return Fail(Code::kInvalidArgument, "use a duration from 0s to 1s");
  *into = *timeout;
  return {};
}

Status ParseBufferSize(std::string_view text, uint64_t* into) {
  const auto size = ParseSize(text);
  if (!size || *size < (16 << 20) || *size > (uint64_t{1} << 40)) {
    return Fail(Code::kInvalidArgument, "use a size from 16M to 1T");
  }
  *into = *size;
  return {};
}

Status ParseLogLevel(std::string_view text, LogLevel* into) {
  constexpr std::string_view kLevels[] = {"debug", "info", "warning", "error"};
  const auto* const found = std::ranges::find(kLevels, text);
  if (found == std::end(kLevels)) return Fail(Code::kInvalidArgument, "use debug, info, warning or error");
  *into = static_cast<LogLevel>(found - std::begin(kLevels));
  return {};
}

Status AddSequencer(std::string_view text, std::vector<std::string>* into) {
  PICKET_TRY(ParseSequencer(text));
  into->emplace_back(text);
  return {};
}

using OptionParser = std::function<Status(std::string_view)>;

std::map<std::string, OptionParser> OptionsWithValues(Settings* s) {
  const auto text = [](std::string* into) -> OptionParser {
    return [into](std::string_view value) {
      *into = value;
      return Status();
    };
  };
  mount::Options* const m = &s->mount;
  return {
      {"config", text(&s->config)},
      {"credentials", text(&s->credentials)},
      {"log", text(&s->log_file)},
      {"grant",
       [s](std::string_view value) {
         s->volume.granted = true;
         s->volume.id = value;
         return Status();
       }},
      {"wait",
       [s](std::string_view value) -> Status {
         const auto wait = ParseDuration(value);
         if (!wait || *wait < 0s) return Fail(Code::kInvalidArgument, "use a duration, such as 30s");
         s->wait = std::min(*wait, kLongestWait);
         return {};
       }},
      {"sequencer", [m](std::string_view value) { return AddSequencer(value, &m->sequencers); }},
      {"log_level", [s](std::string_view value) { return ParseLogLevel(value, &s->log_level); }},
      {"soft_limit", [m](std::string_view value) { return ParseLimit(value, &m->soft_limit_ms); }},
      {"hard_limit", [m](std::string_view value) { return ParseLimit(value, &m->hard_limit_ms); }},
      {"stop_timeout", [s](std::string_view value) { return ParseLimit(value, &s->stop_timeout_ms); }},
      {"cache_timeout", [m](std::string_view value) { return ParseCacheTimeout(value, &m->cache_timeout); }},
      {"write_buffer", [m](std::string_view value) { return ParseBufferSize(value, &m->max_buffered_bytes); }},
      {"read_buffer", [m](std::string_view value) { return ParseBufferSize(value, &m->max_read_ahead_bytes); }},
      {"max_nodes", [m](std::string_view value) { return ParseCount(value, 1000, 100'000'000, &m->max_nodes); }},
      {"replication",
       [m](std::string_view value) {
         uint64_t count = 0;
         Status parsed = ParseCount(value, 1, kMaxReplicas, &count);
         m->replication = static_cast<uint32_t>(count);
         return parsed;
       }},
      {"metrics",
       [s](std::string_view value) -> Status {
         PICKET_ASSIGN(at, ParseEndpoint(value));
         s->metrics = at;
         return {};
       }},
  };
}

Status ApplyOption(std::string_view option, bool sloppy, Settings* s) {
  // mount(8) does not pass on the plain names.
  if (option == "with_dev" || option == "with_suid") option.remove_prefix(std::string_view("with_").size());
  const std::string name(option.substr(0, option.find('=')));
  const bool has_value = name.size() < option.size();
  const auto refuse = [option](std::string_view why) {
    return Fail(Code::kInvalidArgument, fmt::format("option {}: {}", Abbreviated(option), why));
  };
  if (std::ranges::count(kIgnoredOptions, name) > 0 || name.starts_with("x-") || name.starts_with("X-")) return {};
  if (name == "remount") return refuse("a mount's options cannot be changed; unmount it and mount it again");
  const std::map<std::string, OptionParser> parsers = OptionsWithValues(s);
  if (const auto parser = parsers.find(name); parser != parsers.end()) {
    if (option.size() <= name.size() + 1) return refuse(fmt::format("needs a value; write {}=VALUE", name));
    const Status parsed = parser->second(option.substr(name.size() + 1));
    return parsed ? parsed : refuse(parsed.error().message);
  }
  const std::map<std::string, bool*> switches = {{"trash", &s->mount.trash},
                                                 {"cache_names", &s->mount.cache_names},
                                                 {"nonempty", &s->nonempty},
                                                 {"encrypt", &s->encrypt},
                                                 {"allow_other", &s->mount.several_users},
                                                 {"ro", &s->mount.read_only},
                                                 {"inherit_locks", &s->inherit_locks}};
  const bool for_kernel = std::ranges::count(kKernelOptions, name) > 0;
  // The kernel checks permissions exactly if the mount serves several users.
  if (for_kernel || switches.contains(name) || name == "default_permissions") {
    if (has_value) return refuse("takes no value");
    if (for_kernel) s->kernel_options.push_back(name);
    if (switches.contains(name)) *switches.at(name) = true;
    if (name == "rw") s->mount.read_only = false;
    return {};
  }
  if (sloppy) return {};
  for (const char* other : {"uid", "gid", "umask", "fmask", "dmask"}) {  // of file systems without owners and modes
    if (name == other) return refuse("not supported: files have their own owners and modes; use chown and chmod");
  }
  std::vector<std::string> known(std::begin(kKernelOptions), std::end(kKernelOptions));
  for (const auto& entry : parsers) known.push_back(entry.first);
  for (const auto& entry : switches) known.push_back(entry.first);
  if (has_value) std::erase_if(known, [&parsers](const std::string& other) { return !parsers.contains(other); });
  const std::string hint = DidYouMean(name, known);
  return refuse("no such option" + (hint.empty() ? "; see: man picket-mount" : hint));
}

Status ApplySource(const std::string& source, Settings* s) {
  const size_t colon = source.find(":/");
  if (colon == std::string::npos || source.starts_with("hdfs://") || !IsUtf8(source)) {
    return Fail(Code::kInvalidArgument,
                fmt::format("{} is not a source; write MASTERS:/PATH, such as node1:7400:/data", Abbreviated(source)));
  }
  s->source = source;
  s->masters = source.substr(0, colon);
  s->mount.root = source.substr(colon + 1);
  while (s->mount.root.size() > 1 && s->mount.root.ends_with('/')) s->mount.root.pop_back();
  return {};
}

// For picket volume run: ID[,TOKEN].
void ApplyHolder(std::string_view text, Settings* s) {
  s->job = s->foreground = true;
  s->volume.id = text.substr(0, text.find(','));
  s->wait = kLongestWait;
  text.remove_prefix(std::min(text.size(), s->volume.id.size() + 1));
  s->volume.token = ParseNumber<uint64_t>(text);
}

Status ApplyVolume(Settings* s) {
  mount::Options& mount = s->mount;
  if (s->volume.id.empty()) return {};
  const size_t begin = std::min(mount.root.size(), kVolumesPath.size() + 1);
  s->volume.name = mount.root.substr(begin, mount.root.find('/', begin) - begin);
  if (mount.root != VolumeDataPath(s->volume.name)) {
    return Fail(Code::kInvalidArgument, "option grant: the source must be MASTERS:" + VolumeDataPath("NAME"));
  }
  if (mount.trash || mount.cache_names || s->inherit_locks || !mount.sequencers.empty()) {
    return Fail(Code::kInvalidArgument, "a volume takes none of trash, cache_names, sequencer and inherit_locks");
  }
  // Root mounts it for a service that runs under another account.
  if (::geteuid() == 0 && !mount.several_users) s->kernel_options.emplace_back("allow_other");
  mount.several_users = true;
  mount.volume = s->volume;
  return {};
}

}  // namespace

Result<Settings> ParseCommandLine(const std::vector<std::string>& args, bool is_helper) {
  using enum Settings::Action;
  Settings s;
  s.is_helper = is_helper;
  if (is_helper) s.wait = kHelperWait;
  std::vector<std::string> words;
  std::string options;
  bool sloppy = false;
  for (size_t at = 0; at < args.size(); ++at) {
    const std::string& arg = args[at];
    if (arg == "-o" || arg == "-t" || arg == "--config" || arg == "--holder") {
      if (++at == args.size()) return Fail(Code::kInvalidArgument, arg + " needs a value");
      if (arg == "-o") options += "," + args[at];
      if (arg == "--config") s.config = args[at];
      if (arg == "--holder") ApplyHolder(args[at], &s);
    } else if (arg == "-h" || arg == "--help" || arg == "--version") {
      return Settings{.action = arg == "--version" ? kVersion : kHelp};
    } else if (arg == "--unmount" || arg == "-f") {  // mount(8)'s -f does all but the mounting
      s.action = arg == "-f" ? kCheck : kUnmount;
    } else if (arg == "--foreground") {
      s.foreground = true;
    } else if (arg == "--job") {
      s.job = s.foreground = s.inherit_locks = true;
    } else if (arg == "-s") {
      sloppy = true;
    } else if (!arg.starts_with('-')) {
      words.push_back(arg);
    } else if (arg != "-n" && arg != "-v") {
      return Fail(Code::kInvalidArgument, Abbreviated(arg) + ": no such flag; see: picket-mount --help");
    }
  }
  if (words.size() != (s.action == kUnmount ? 1 : 2) || words.back().empty()) {
    return Fail(Code::kInvalidArgument, s.action == kUnmount
                                            ? "name one directory; see: picket-mount --help"
                                            : "name a source and a directory; see: picket-mount --help");
  }
  s.mount.mount_point = words.back();
  if (s.action == kUnmount) return s;
  PICKET_TRY(ApplySource(words.front(), &s));
  for (const auto option : std::views::split(options, ',')) {
    PICKET_TRY(ApplyOption(std::string_view(option.begin(), option.end()), sloppy, &s));
  }
  if (s.mount.soft_limit_ms > s.mount.hard_limit_ms) {
    return Fail(Code::kInvalidArgument, "soft_limit must not exceed hard_limit");
  }
  PICKET_TRY(ApplyVolume(&s));
  if (s.mount.several_users) s.kernel_options.emplace_back("default_permissions");
  return s;
}

}  // namespace picket::fuse
