// The main program that the servers share: flags, configuration file, logging, signals, exit codes.
//
//   NAME [--config F] [--<key> VALUE …] [--log-level L] [--log-format text|json]
//   NAME --check-config | --sample-config | --version | --help
//   NAME TOOL [--<its key> VALUE …]          such as `init`: does one thing without serving
//
// SIGTERM and SIGINT stop the server in order; a second one ends the process at once.
// Under systemd, the server reports READY=1 once Daemon::Start has succeeded.
// Exit codes: 0 fine, 1 failed, 2 usage or configuration.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/env/posix/posix_env.h"
#include "common/obs/config.h"
#include "common/obs/metrics.h"

namespace picket {

struct HttpAnswer;

// A server. Destroyed after every task of its Env, before the Env itself.
class Daemon {
 public:
  virtual ~Daemon() = default;
  // Success: it serves.
  virtual Task<Status> Start() = 0;
  // Refuses new work, ends the old, makes durable what should be.
  virtual Task<> Stop() = 0;

  // For whoever asks over HTTP, from before Start has returned on: its figures, and whether it serves: a short text,
  // or why not.
  virtual Task<> Measure(MetricsPage* page) = 0;
  virtual Result<std::string> Health() const = 0;
  // Whether `peer` may read those. If not, it learns only the status code of /healthz.
  virtual Status AdmitMonitor(const PeerIdentity& /*peer*/) const { return {}; }
  // It serves nobody without a certificate, as far as it knows yet. Also asked before Start.
  virtual bool RequiresTls() const { return false; }

  // Ends this server as a crash would, without Stop. With success, the process makes a new one and starts it; with an
  // error, the process fails. Set before Start.
  std::function<void(Status)> abandon;
};

// A subcommand: its own keys, and what it does; the answer is printed on standard output.
struct DaemonTool {
  std::string name;                // one word, or two: "group create"
  std::string summary;             // one line for --help
  Config* config = nullptr;
  std::function<Task<Result<std::string>>(Env&)> run;
  std::function<Status()> check = {};  // of its keys against each other; an error is a usage error
  std::string example = {};            // the flags of a typical use, for --help
};

struct DaemonSpec {
  std::string name;                // "picket-master"
  std::string summary;             // one line for --help
  Config* config = nullptr;        // bound to the role's settings
  const Endpoint* listen = nullptr;  // the bound setting: an address beyond loopback is warned about
  const Endpoint* http = nullptr;    // the bound setting: where /metrics and /healthz are answered; no host: nowhere
  const Nanos* disk_patience =
      nullptr;  // the bound setting: after so long a disk that hangs has failed, if there are others
  const int64_t* io_threads = nullptr;  // the bound setting; null: the loop does all the work
  // Where it looks for chunkservers' local sockets; it listens in the first. Null: it uses only TCP.
  std::function<std::vector<std::string>()> socket_dirs;
  // Checks the settings against each other, for --check-config and before a start. An error refuses the configuration; a
  // warning is about one that works, but probably not as intended.
  std::function<Status(std::vector<std::string>* warnings)> check;
  // Called once the configuration is complete.
  std::function<std::unique_ptr<Daemon>(PosixEnv&)> make;

  std::vector<DaemonTool> tools;
  std::map<std::string, std::string> tool_groups;  // the summary for the first word of two
};
inline constexpr char kInitSummary[] = "Prepare a directory for a new server, and exit";

// The answer to /metrics and /healthz, also for a server that has an HTTP port of its own.
Task<HttpAnswer> AnswerMonitor(PosixEnv* env, std::string program, Daemon* daemon, std::string path,
                               std::shared_ptr<const PeerIdentity> peer = nullptr);

// The setting that both servers have: where they answer over HTTP.
void BindHttp(Config* config, Endpoint* http);

// The setting `io_threads`. Its default, kAutomaticIoThreads, is the same on every machine, and so is the sample file.
inline constexpr int64_t kAutomaticIoThreads = -1;
void BindIoThreads(Config* config, int64_t* io_threads, std::string doc);
// The number of threads that the setting stands for.
size_t ResolveIoThreads(int64_t setting);

// Whether a master or a chunkserver with that directory has been given a security state. Blocks.
bool HasSecurityState(const std::string& dir);

// By its spelling: an address in 127.0.0.0/8 or ::1, or the name that stands for them.
bool IsLoopback(const std::string& host);
// True for 0.0.0.0 and ::, which stand for every address of the machine.
bool IsWildcardHost(const std::string& host);

int RunDaemon(int argc, char** argv, const DaemonSpec& spec);

}  // namespace picket
