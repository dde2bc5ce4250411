#include "client/cli/engine/copy/copy_rules.h"

#include <fmt/format.h>
#include <unistd.h>

#include "client/cli/engine/copy/accounts.h"
#include "client/cli/output/text.h"
#include "common/env/posix/process/os_user.h"

namespace picket::cli {

uint32_t NewCopyMode(const GlobalOptions& options, const Attributes& source, bool mirror) {
  const uint32_t mode = source.mode & (source.directory ? kStickyBit | 0777 : 0777);
  if (mirror) return mode;
  if (options.hadoop_shell) return source.directory ? 0777 : 0666;
  // Scripts append to, replace and delete what they have copied from a read-only source.
  return mode | (source.directory ? 0700 : 0600);
}

uint32_t WithoutUmask(uint32_t mode) {
  static const uint32_t mask = OsUmask();
  return mode & ~mask;
}

void WarnOfSubstitutedTime(Context& context, const AttributeTarget& target, const std::string& path,
                           int64_t wanted_ns) {
  if (!target.substituted_time_ns) return;
  context.Warn(path, fmt::format("its file system cannot store the modification time {}, so it has {}",
                                 UtcTime(wanted_ns), UtcTime(*target.substituted_time_ns)));
}

client::Result<> Preserver::Apply(AttributeTarget& target, const std::string& path, const Attributes& source) {
  AppliedAttributes applied = ApplyAttributes(target, source, rules_.preserved);
  WarnOfSubstitutedTime(context_, target, path, source.mtime_ns);
  const auto excuse = [&](client::Result<>& result, std::string_view what, const std::string& name) {
    if (result || result.error().kind != client::ErrorKind::kPermissionDenied) return;
    result = {};
    if (warned_.exchange(true)) return;
    context_.Warn(path, fmt::format("you may not set the {} '{}'; this and other such copies keep the owner or group "
                                    "that they were created with{}",
                                    what, name, what == "group" ? ", and that group gets no more than others" : ""));
  };
  if (!applied.mode_and_time) return applied.mode_and_time;
  // A user's names in the store and on this machine may differ.
  if (!applied.owner && (rules_.mirror || source.owner == store_user_ || source.owner == LocalUserName(geteuid()))) {
    excuse(applied.owner, "owner", source.owner);
  }
  if (!applied.owner) return applied.owner;
  excuse(applied.group, "group", source.group);
  return applied.group;
}

}  // namespace picket::cli
