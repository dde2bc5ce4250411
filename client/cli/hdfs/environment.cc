#include "client/cli/hdfs/environment.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include "client/blocking/settings.h"
#include "client/cli/fs/mode.h"
#include "client/cli/shell/hadoop_site.h"
#include "common/env/posix/process/os_user.h"
#include "common/identity/fenced_credential.h"

namespace picket::cli {

std::string TakeHadoopUser(GlobalOptions& options) {
  if (!client::Variable("HADOOP_TOKEN_FILE_LOCATION").empty()) {
    return "HADOOP_TOKEN_FILE_LOCATION is not supported: the command would not have the token's user and locks; "
           "unset it to use the credentials of picket login";
  }
  for (const char* const variable : {"HADOOP_USER_NAME", "HADOOP_PROXY_USER"}) {
    std::string user = client::Variable(variable);
    if (user.empty()) continue;
    // "ann+$PICKET_SEQUENCER" outside a lock must not run without a fence.
    if (user.ends_with('+') || user.ends_with(' ')) {
      return fmt::format("{} ends with an empty sequencer; pass $PICKET_SEQUENCER inside picket lock", variable);
    }
    for (const std::string& sequencer : TakeSequencers(&user)) options.AddFence(sequencer);
    options.hadoop_user = user;
  }
  return "";
}

std::string AddHadoopUmask() {
  const auto site = ReadHadoopSite("core-site.xml");
  if (!site) return site.error().ToString();
  const auto set = site->find("fs.permissions.umask-mode");
  const std::string text = set == site->end() ? "022" : set->second;
  const auto change = ModeChange::Parse(text);
  if (!change) {
    return "fs.permissions.umask-mode in $HADOOP_CONF_DIR/core-site.xml is not a umask such as 022; correct it, or "
           "override it with -D";
  }
  const uint32_t bits = change->Apply(0, /*directory=*/true, /*umask=*/0);
  // The symbolic form, such as "u=rwx,g=rx,o=", names what is allowed.
  const bool octal = text.front() >= '0' && text.front() <= '7';
  umask(OsUmask() | ((octal ? bits : ~bits) & 0777));
  return "";
}

}  // namespace picket::cli
