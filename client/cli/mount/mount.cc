// picket mount and picket umount. The program picket-mount does the work, so that only it depends on libfuse.
#include <fmt/format.h>
#include <mntent.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "client/cli/launch/process.h"
#include "client/cli/mount/mount.h"
#include "client/cli/output/table.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "common/env/posix/process/spawn.h"

namespace picket::cli {
namespace {

int ListMounts(Context& context) {
  FILE* const mounts = setmntent("/proc/self/mounts", "r");
  if (mounts == nullptr) {
    context.Fail("/proc/self/mounts", kExitFailure, fmt::format("cannot be read: {}", strerror(errno)));
    return context.Finish();
  }
  Json list = Json::array();
  Table table({{"DIRECTORY"}, {"SOURCE"}, {"OPTIONS"}});
  while (const mntent* entry = getmntent(mounts)) {
    if (std::string_view(entry->mnt_type) != "fuse.picket") continue;
    list.push_back({{"directory", entry->mnt_dir}, {"source", entry->mnt_fsname}, {"options", entry->mnt_opts}});
    table.Add({context.out.Name(entry->mnt_dir), context.out.Name(entry->mnt_fsname), entry->mnt_opts});
  }
  endmntent(mounts);
  if (context.options.json) {
    context.out.PrintJson({{"mounts", std::move(list)}});
  } else if (!list.empty()) {
    context.out.Write(table.Render());
  }
  return context.Finish();
}

// With `replace`, this process becomes the mount, so that a service manager's signals reach it.
int RunMountProgram(Context& context, std::vector<std::string> args, const std::string& directory, bool replace) {
  const auto program = dev::FindServerProgram("mount");
  if (!program) {
    context.Fail(directory, kExitFailure,
                 "the program picket-mount is not installed beside picket; install the package picket-mount");
    return context.Finish();
  }
  args.insert(args.begin(), fmt::format("picket {}", context.command.name));  // the prefix of its messages
  args.push_back(directory.starts_with('-') ? "./" + directory : directory);
  const std::vector<char*> argv = posix::NullTerminated(args);
  if (replace) execv(program->c_str(), argv.data());
  const auto child = replace ? std::unexpected(errno) : posix::SpawnProgram(*program, args);
  if (!child) {
    context.Fail(*program, kExitFailure, fmt::format("could not be started: {}", strerror(child.error())));
    return context.Finish();
  }
  const int status = posix::AwaitExitStatus(*child);
  if (WIFEXITED(status) && WEXITSTATUS(status) != 0) return WEXITSTATUS(status);
  if (status != 0) {
    context.Fail(directory, kExitFailure, "picket-mount was killed");
  } else if (context.options.json) {
    context.out.PrintJson({{"directory", directory}});
  }
  return context.Finish();
}

WordKind LocalDirectory(size_t, const std::vector<std::string>&) { return WordKind::kLocalPath; }

}  // namespace

int MountAt(Context& context, const std::string& root, const std::vector<std::string>& options,
            const std::string& directory, bool foreground) {
  const client::Options client = context.ClientOptions();
  std::vector<std::string> words{client.master + ":" + root};
  if (!client.config_file.empty()) words.insert(words.end(), {"--config", client.config_file});
  for (const std::string& option : options) words.insert(words.end(), {"-o", option});
  if (foreground) words.emplace_back("--foreground");
  return RunMountProgram(context, std::move(words), directory, foreground);
}

int RunMount(Context& context, const std::vector<std::string>& args) {
  std::string root = "/";
  bool read_only = false;
  bool foreground = false;
  std::vector<std::string> options;
  std::vector<std::string> directory;
  Arguments arguments(context);
  arguments.Text("--root", root, "PATH", "Mount this directory of the store (default: /)")
      .Flag("--read-only", read_only, "Refuse all changes")
      .Flag("--foreground", foreground, "Keep running, and log to standard error")
      .Texts("-o,--options", options, "OPTION,...", "Such as allow_other or trash; see: man picket-mount")
      .Positionals("DIRECTORY", directory, 0, 1, "An empty local directory; without one, list the mounts")
      .Kinds(LocalDirectory);
  if (auto code = arguments.Parse(args)) return *code;
  if (directory.empty()) {
    const bool has_options = root != "/" || read_only || foreground || !options.empty();
    return has_options ? context.UsageError("name the DIRECTORY to mount on") : ListMounts(context);
  }
  if (!root.starts_with('/')) return context.UsageError("--root: use an absolute path, such as /data");
  if (read_only) options.emplace_back("ro");
  if (context.options.fence) options.emplace_back("inherit_locks");
  return MountAt(context, root, options, directory.front(), foreground);
}

int RunUmount(Context& context, const std::vector<std::string>& args) {
  std::vector<std::string> directory;
  Arguments arguments(context);
  arguments.Positionals("DIRECTORY", directory, 1, 1, "Where the store is mounted").Kinds(LocalDirectory);
  if (auto code = arguments.Parse(args)) return *code;
  return RunMountProgram(context, {"--unmount"}, directory.front(), /*replace=*/false);
}

}  // namespace picket::cli
