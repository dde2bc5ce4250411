#include "client/cli/locks/volume_run.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <random>

#include "client/cli/locks/job_mount.h"
#include "client/cli/locks/supervisor.h"

namespace picket::cli {
namespace {

std::string RandomHolderId() {
  std::random_device random;
  return fmt::format("run-{:08x}{:08x}", random(), random());
}

// Returns its absolute path, or nothing after it has reported a failure.
std::optional<std::string> MakeMountPoint(Context& context, const std::string& given) {
  std::error_code error;
  if (!given.empty()) {
    // It may be the mount of a holder that has died, which cannot be examined.
    if (mkdir(given.c_str(), 0755) != 0 && errno == ENOENT) std::filesystem::create_directories(given, error);
    const std::filesystem::path path = error ? std::filesystem::path() : std::filesystem::absolute(given, error);
    if (!error) return path.lexically_normal().string();
    context.Fail(given, kExitFailure, "cannot be created: " + error.message());
    return std::nullopt;
  }
  std::string path = (std::filesystem::temp_directory_path(error) / "picket-volume-XXXXXX").string();
  if (!error && mkdtemp(path.data()) != nullptr) return path;
  context.Fail(path, kExitFailure, "cannot be created; name a directory with --at");
  return std::nullopt;
}

int RunAt(Context& context, const VolumeRun& run, const std::string& directory) {
  // Before any thread is started, so that all of them leave the signals alone.
  HeldSignals signals;
  JobMount mount(context, directory);
  const auto supervisor = Supervisor::Start(run.command, signals, mount);
  if (!supervisor) {
    context.Fail(run.command[0], kExitFailure, std::strerror(supervisor.error()));
    return kExitNotExecutable;
  }
  const std::string id = run.id.empty() ? RandomHolderId() : run.id;
  std::string options = fmt::format("soft_limit={}ms", run.ttl_ms);
  if (run.wait_ms != VolumeRun::kForever) options += fmt::format(",wait={}ms", run.wait_ms);
  for (const std::string& option : run.mount_options) options += "," + option;
  int code = mount.StartVolume(run.name, run.token ? fmt::format("{},{}", id, *run.token) : id, options, signals);
  if (code == 0) {
    const Supervisor::Ending ending = (*supervisor)->RunOnVolume(directory);
    code = ending.code;
    if (ending.stopped_leftovers) {
      context.Fail(run.command[0], kExitFailure,
                   "it left background processes running, which were stopped; run the service in the foreground");
      if (code == 0) code = kExitFailure;
    }
    const int stopped = mount.Stop(ending.mount_ended);
    if (stopped != 0) code = stopped;  // the command may have failed for that reason
    if (ending.start_error != 0) {
      context.Fail(run.command[0], kExitFailure, std::strerror(ending.start_error));
      code = ending.start_error == ENOENT ? kExitNoCommand : kExitNotExecutable;
    }
  }
  // Otherwise the standby would wait for the lease. A given ID may be the standby's too.
  if (mount.has_died() && run.id.empty()) {
    if (client::Client* const client = context.Connect()) std::ignore = client->RevokeVolume(run.name, id);
  }
  return code;
}

}  // namespace

int RunOnVolume(Context& context, const VolumeRun& run) {
  const auto directory = MakeMountPoint(context, run.directory);
  if (!directory) return context.Finish();
  const int code = RunAt(context, run, *directory);
  if (run.directory.empty()) rmdir(directory->c_str());
  return code;
}

}  // namespace picket::cli
