// What one run of one command has at hand: its global options, the cluster, the two output streams,
// and the tally that becomes the exit code. Reports may come from any thread.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/output/diagnostics.h"
#include "client/cli/output/exit_code.h"
#include "client/cli/output/output.h"
#include "client/cli/shell/glob.h"
#include "picket/client.h"

namespace picket::cli {

struct Command;

struct GlobalOptions {
  std::string master;
  std::string config;
  bool json = false;
  bool verbose = false;
  bool no_glob = false;
  bool no_fence = false;
  std::optional<std::string> fence = {};  // the value of --fence
  bool hadoop_shell = false;  // the command line began with "dfs", "fs" or "dfsadmin"
  std::string hadoop_user = {};  // whom Hadoop's variables name for such a command line
  // From Hadoop's generic options.
  std::vector<std::string> file_systems = {};  // URIs that must name the cluster in use
  uint32_t replication = 0;                    // of new files; 0: the command's default
  uint64_t chunk_size = 0;                     // the same

  void AddFence(const std::string& text) { fence = fence.value_or("") + ' ' + text; }
  Globbing globbing() const {
    if (no_glob) return Globbing::kOff;
    return hadoop_shell ? Globbing::kHadoop : Globbing::kShell;
  }
};

class Context {
 public:
  Context(const Command& command, GlobalOptions options);

  const Command& command;
  GlobalOptions options;
  Output out;
  Diagnostics diagnostics;
  // The arguments that are paths in the store, as typed. Set by Arguments::Parse.
  std::vector<std::string> remote_paths;
  // Such as "admin backup", if a subcommand was named. Set by Arguments::Parse.
  std::string help_topic;

  // The cluster, connected at the first call. nullptr: it could not be, or a URI among remote_paths or
  // options.file_systems names another one, which has been reported.
  // The source of a copy to another cluster need not know the locks of --fence.
  client::Client* Connect(bool only_source = false);
  // False: the master would ignore a lock of --fence, which has been reported.
  bool HonoursFence(client::Client& client);
  // The same for a command that creates names. If one of remote_paths is relative, a missing /user/<user> is created.
  client::Client* ConnectForWriting();
  // False: its credentials are not those of options.hadoop_user, which has been reported.
  bool HonoursUser(const client::Client& client);
  // For one more connection to the cluster.
  client::Options ClientOptions();

  // One item is done, was left out, or failed: "picket put: /a: NOT_FOUND: cause; next step".
  void Succeed();
  void Skip(std::string_view object, std::string_view reason);
  void Fail(std::string_view object, const client::Error& error);
  void Fail(std::string_view object, ExitCode code, std::string_view cause);
  void Warn(std::string_view object, std::string_view text);
  // For a warning about the cluster that every written file would repeat. Finish prints how many had it.
  void WarnOnce(std::string_view object, const std::string& text);
  // With -v only.
  void Note(std::string_view text);
  // A warning, "waiting for ...". It leaves standard output alone, so it may be called while another thread prints.
  void ReportWait(std::string_view text);
  // The command line makes no sense: kExitUsage.
  int UsageError(std::string_view text);

  // Whether Fail has been called.
  bool HasFailed();
  // The object and cause that it was first called with.
  std::string FirstFailure();
  // The exit code of all that was reported. An interruption wins, and then a lost lock.
  int Finish();
  // Fail, and then Finish.
  int FinishWith(std::string_view object, const client::Error& error);

 private:
  bool UrisName(client::Client& client);
  void Report(std::string_view object, std::string_view text);

  std::mutex mutex_;
  Outcome outcome_;
  std::string first_failure_;
  std::atomic<bool> lost_lock_ = false;
  std::atomic<bool> guarded_ = false;
  std::map<std::string, uint64_t> repeated_warnings_;
  std::unique_ptr<client::Client> client_;
};

}  // namespace picket::cli
