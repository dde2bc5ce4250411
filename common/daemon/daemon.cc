#include "common/daemon/daemon.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <map>
#include <optional>
#include <vector>

#include "common/base/printable.h"
#include "common/daemon/http_server.h"
#include "common/daemon/process_metrics.h"
#include "common/daemon/service_manager.h"
#include "common/env/one_shot.h"
#include "common/env/posix/posix_env.h"
#include "common/env/posix/process/config_file.h"
#include "common/env/posix/process/resource_limits.h"
#include "common/env/posix/process/signals.h"
#include "common/obs/help_paragraph.h"
#include "common/obs/log.h"
#include "common/obs/nearest.h"

namespace picket {
namespace {

constexpr int kExitFine = 0;
constexpr int kExitFailed = 1;
constexpr int kExitUsage = 2;
constexpr int kExitDenied = 4;

int ExitCodeOf(const Error& error) { return error.code == Code::kPermissionDenied ? kExitDenied : kExitFailed; }
constexpr int kStartAgain = -1;  // not an exit code

constexpr size_t kComplaintBytesMax = 2048;

int Complain(const DaemonSpec& spec, int code, std::string_view message) {
  const std::string line = fmt::format("{}: {}\n", spec.name, Printable(AbbreviatedMessage(message, kComplaintBytesMax)));
  (void)std::fputs(line.c_str(), stderr);  // fmt::print would throw if it cannot be written
  return code;
}

// Writes the result to standard output, and returns the exit code.
int PrintResult(const DaemonSpec& spec, const std::string& text) {
  if (std::fputs(text.c_str(), stdout) >= 0 && std::fflush(stdout) == 0) return kExitFine;
  return Complain(spec, kExitFailed, fmt::format("cannot write to standard output: {}", std::strerror(errno)));
}

// A closed standard descriptor would be reused for a socket or a data file, and log lines would be written into it.
void OpenStandardDescriptors() {
  for (int fd = 0; fd <= 2; ++fd) {
    if (::fcntl(fd, F_GETFD) < 0) (void)::open("/dev/null", O_RDWR);
  }
}

// ---- flags -----------------------------------------------------------------------------------------

class WrappingFormatter final : public CLI::Formatter {
 public:
  std::string make_description(const CLI::App* app) const override {
    return HangingParagraph("", app->get_description());
  }
  std::string make_subcommand(const CLI::App* sub) const override {
    return Entry(sub->get_name(), sub->get_description());
  }
  std::string make_option(const CLI::Option* option, bool positional) const override {
    return Entry(make_option_name(option, positional) + make_option_opts(option), option->get_description());
  }

 private:
  std::string Entry(const std::string& term, const std::string& text) const {
    const size_t width = get_column_width();
    std::string prefix = fmt::format("  {:{}} ", term, width - 3);
    if (prefix.size() == width) return HangingParagraph(std::move(prefix), text);
    return "  " + term + "\n" + HangingParagraph(std::string(width, ' '), text);
  }
};

// One flag for each key of `config`; what was given stays text until the file has been read.
struct KeyFlags {
  std::map<std::string, std::string> given;  // by key name

  void Declare(CLI::App* app, const Config& config) {
    for (const Config::Key& key : config.keys()) {
      const std::string doc = key.doc.substr(0, key.doc.find('\n'));
      const std::string note = key.required ? "required" : "default " + key.initial;
      CLI::Option* const option = app->add_option_function<std::string>(
          key.flag(), [this, name = key.name](const std::string& text) { given[name] = text; },
          fmt::format("{} [{}]", doc, note));
      option->type_name(!key.is_bool() ? "VALUE" : key.initial == "true" ? "[true|false]" : "");
      if (key.is_bool()) option->expected(0)->expected(0, 1);  // alone, it means true
    }
  }
  Status Apply(Config* config) const {
    for (const auto& [name, text] : given) {
      for (const Config::Key& key : config->keys()) {
        if (key.name == name) PICKET_TRY(config->Set(name, text, key.flag()));
      }
    }
    return {};
  }
};

struct Flags {
  std::string config_file;
  std::string log_level = "info";
  std::string log_format = "text";
  bool check_config = false;
  bool sample_config = false;
  bool owner_only = false;  // a setting of every server
  KeyFlags keys;
  std::map<std::string, KeyFlags> tool_keys;  // by the tool's name
};

// "--chunk-sze" → "unknown flag --chunk-sze; did you mean --chunk-size?"
std::string UnknownFlag(const CLI::App& app, const std::string& word) {
  std::vector<std::string> known;
  for (const CLI::Option* option : app.get_options()) known.push_back(option->get_name());
  for (const CLI::App* sub : app.get_subcommands([](const CLI::App*) { return true; })) known.push_back(sub->get_name());
  const std::string name = word.substr(0, word.find('='));
  return fmt::format("unknown {} {}{}", name.starts_with('-') ? "flag" : "argument", Abbreviated(name),
                     DidYouMean(name, known));
}

// Two listeners that the kernel would not allow together, as far as their spelling tells.
bool SharePort(const Endpoint& a, const Endpoint& b) {
  if (a.host.empty() || b.host.empty() || a.port == 0 || a.port != b.port) return false;
  const auto covers = [](const std::string& host, const std::string& other) {
    return host == other || host == "::" || (host == "0.0.0.0" && !other.contains(':')) ||
           (host == "localhost" && other == "127.0.0.1");
  };
  return covers(a.host, b.host) || covers(b.host, a.host);
}

Status Configure(const Flags& flags, const DaemonSpec& spec, std::vector<std::string>* warnings) {
  if (!flags.config_file.empty()) {
    auto text = ReadConfigFile(flags.config_file);
    if (!text) return Fail(text.error());
    PICKET_TRY(spec.config->ParseToml(*text, flags.config_file));
  }
  PICKET_TRY(flags.keys.Apply(spec.config));
  PICKET_TRY(spec.config->Check());
  if (spec.listen != nullptr && spec.http != nullptr && SharePort(*spec.listen, *spec.http)) {
    return Fail(Code::kInvalidArgument, fmt::format("listen ({}) and http ({}) use the same port; change one of them",
                                                    spec.listen->ToString(), spec.http->ToString()));
  }
  return spec.check ? spec.check(warnings) : Status();
}

// ---- running ---------------------------------------------------------------------------------------

PosixOptions EnvOptions(const DaemonSpec& spec, const Flags& flags) {
  PosixOptions options;
  options.name = spec.name;
  options.log_format = flags.log_format == "json" ? LogFormat::kJson : LogFormat::kText;
  options.log_level = flags.log_level == "debug"     ? LogLevel::kDebug
                      : flags.log_level == "warning" ? LogLevel::kWarning
                      : flags.log_level == "error"   ? LogLevel::kError
                                                     : LogLevel::kInfo;
  if (spec.disk_patience != nullptr) options.disk_patience = *spec.disk_patience;
  if (spec.io_threads != nullptr) options.io_threads = ResolveIoThreads(*spec.io_threads);
  options.socket_dirs = spec.socket_dirs ? spec.socket_dirs() : std::vector<std::string>();
  options.owner_only = flags.owner_only;
  return options;
}

void WarnOfOpenListener(PosixEnv& env, const Endpoint& at, const Daemon& daemon) {
  if (IsLoopback(at.host) || daemon.RequiresTls() || env.options().owner_only) return;
  PICKET_LOG(env, kWarning,
             "listening on {}, which other machines can reach, and TLS is not required: whoever connects can read, "
             "change and delete everything",
             at.ToString());
}

// From the beginning to the end of one server's life.
struct Life {
  Life(PosixEnv& e, const ServiceManager& m) : env(e), manager(m), stop(e) {}

  void Notify(std::string_view state) {
    if (const Status sent = manager.Notify(state); !sent) PICKET_LOG(env, kWarning, "{}", sent.error().message);
  }

  static Task<> Run(Life* self, Daemon* daemon) {
    auto started = co_await daemon->Start();
    if (started) {
      if (self->unwarned != nullptr) WarnOfOpenListener(self->env, *self->unwarned, *daemon);
      if (!self->signalled) self->Notify("READY=1");
      co_await self->stop.Wait();
      // Not when a master's term ends and the process goes on: systemd would kill it after TimeoutStopSec.
      if (self->signalled) self->Notify("STOPPING=1");
      if (!self->abandoned) co_await daemon->Stop();
      if (const Status outcome = self->abandoned.value_or(Status()); !outcome) {
        PICKET_LOG(self->env, kError, "cannot go on: {}", outcome.error().ToString());
        if (outcome.error().code == Code::kInvalidArgument) self->exit_code = kExitUsage;  // a restart would not help
      } else if (self->signalled) {
        self->exit_code = kExitFine;
        PICKET_LOG(self->env, kInfo, "stopped");
      } else {
        self->exit_code = kStartAgain;
      }
    } else {
      PICKET_LOG(self->env, kError, "cannot start: {}", started.error().ToString());
      self->exit_code = ExitCodeOf(started.error());
    }
    // The loop, which watches signals, ends here; the teardown may yet wait for a disk.
    std::signal(SIGTERM, SIG_DFL);
    std::signal(SIGINT, SIG_DFL);
    self->env.RequestStop();
  }

  PosixEnv& env;
  const ServiceManager& manager;
  OneShot<> stop;
  const Endpoint* unwarned = nullptr;  // the listener, to be judged when the security mode is known
  bool signalled = false;
  std::optional<Status> abandoned;
  int exit_code = kExitFailed;
};

// What monitors and people ask over HTTP.
struct Front {
  // Nothing is listened on unless the setting says so.
  Status Start(Endpoint* address) {
    if (address->host.empty()) return {};
    auto at = server.Start(*address);
    if (!at) return Fail(at.error());
    address->port = at->port;  // a new start keeps the port that was picked
    PICKET_LOG(*env, kInfo, "figures are at {}://{}/metrics, the state at /healthz",
               daemon->RequiresTls() ? "https" : "http", at->ToString());
    return {};
  }

  PosixEnv* env;
  const DaemonSpec* spec;
  Daemon* daemon;
  HttpServer server{*env, [this](std::string path, std::shared_ptr<const PeerIdentity> peer) {
                      return AnswerMonitor(env, spec->name, daemon, std::move(path), std::move(peer));
                    }};
};

int Serve(const DaemonSpec& spec, const Flags& flags, const std::vector<std::string>& warnings,
          const ServiceManager& manager, Endpoint* http) {
  posix::RaiseDescriptorLimit();
  PosixEnv env(EnvOptions(spec, flags));
  auto daemon = spec.make(env);
  Life life(env, manager);
  SignalWatcher signals(env, [&life] {
    life.signalled = true;
    life.stop.Set();
  });
  daemon->abandon = [&life](Status outcome) {
    if (life.stop.Set()) life.abandoned = std::move(outcome);
  };
  PICKET_LOG(env, kInfo, "{} {} starting", spec.name, PICKET_VERSION);
  if (posix::ReadCgroupLimits().cores) PICKET_LOG(env, kInfo, "usable cores under the CPU quota: {}", posix::UsableCores());
  for (const std::string& warning : warnings) env.Log(LogLevel::kWarning, warning);
  life.unwarned = spec.listen;
  Front front{&env, &spec, daemon.get()};
  if (auto listening = front.Start(http); !listening) {
    PICKET_LOG(env, kError, "cannot start: {}", listening.error().ToString());
    return kExitFailed;
  }
  env.Spawn(Life::Run(&life, daemon.get()));
  env.Run();
  return life.exit_code;
}

Task<> RunTool(PosixEnv* env, const DaemonTool* tool, std::optional<Result<std::string>>* outcome) {
  auto result = co_await tool->run(*env);
  outcome->emplace(std::move(result));
  env->RequestStop();
}

int Use(const DaemonTool& tool, const DaemonSpec& spec, const Flags& flags) {
  auto configured = flags.tool_keys.at(tool.name).Apply(tool.config);
  if (configured) configured = tool.config->Check();
  if (configured && tool.check) configured = tool.check();
  if (!configured) return Complain(spec, kExitUsage, configured.error().message);
  std::optional<Result<std::string>> outcome;
  {
    PosixEnv env(EnvOptions(spec, flags));
    env.Spawn(RunTool(&env, &tool, &outcome));
    env.Run();
  }
  if (!outcome) return Complain(spec, kExitFailed, tool.name + " was interrupted");
  if (!*outcome) return Complain(spec, ExitCodeOf(outcome->error()), outcome->error().ToString());
  std::string text;
  std::string_view rest = **outcome;
  do {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    text += Printable(line) + '\n';
    rest.remove_prefix(std::min(rest.size(), line.size() + 1));
  } while (!rest.empty());
  return PrintResult(spec, text);
}

}  // namespace

Task<HttpAnswer> AnswerMonitor(PosixEnv* env, std::string program, Daemon* daemon, std::string path,
                               std::shared_ptr<const PeerIdentity> peer) {
  const Status admitted = daemon->AdmitMonitor(peer != nullptr ? *peer : PeerIdentity());
  if (path == "/metrics") {
    if (!admitted) co_return HttpAnswer{403, Printable(admitted.error().ToString()) + "\n"};
    MetricsPage page;
    MeasureProcess(&page);
    MeasureEnvironment(*env, program, &page);
    co_await daemon->Measure(&page);
    co_return HttpAnswer{200, page.Text(), "text/plain; version=0.0.4; charset=utf-8"};
  }
  if (path == "/healthz") {
    const auto health = daemon->Health();
    if (!admitted) co_return HttpAnswer{health ? 200u : 503u, ""};
    co_return HttpAnswer{health ? 200u : 503u, Printable(health ? *health : health.error().ToString()) + "\n"};
  }
  co_return HttpAnswer{404, "here are /metrics and /healthz\n"};
}

void BindHttp(Config* config, Endpoint* http) {
  config->Address("http", http,
                  "The address that serves /metrics (for Prometheus) and /healthz; port 0 picks a free port.\n"
                  "Access is read-only. Where TLS is required, /metrics needs a `monitor` certificate. Empty: HTTP is off.");
}

void BindIoThreads(Config* config, int64_t* io_threads, std::string doc) {
  config->Integer("io_threads", io_threads, kAutomaticIoThreads, posix::kMaxIoThreads,
                  std::move(doc) + "\n-1: the usable cores less one, at most 16. 0: one thread does everything.");
}

size_t ResolveIoThreads(int64_t setting) {
  return setting == kAutomaticIoThreads ? posix::DefaultIoThreads() : static_cast<size_t>(setting);
}

bool HasSecurityState(const std::string& dir) { return ::access((dir + "/security/state").c_str(), F_OK) == 0; }

bool IsLoopback(const std::string& host) {
  const bool numeric = host.find_first_not_of("0123456789.") == std::string::npos;
  return host == "localhost" || host == "::1" || (numeric && host.starts_with("127."));
}

bool IsWildcardHost(const std::string& host) { return host == "0.0.0.0" || host == "::"; }

int RunDaemon(int argc, char** argv, const DaemonSpec& spec) {
  OpenStandardDescriptors();
  CLI::App app(spec.summary, spec.name);
  app.formatter(std::make_shared<WrappingFormatter>());
  Flags flags;
  app.set_version_flag("--version", fmt::format("{} {}", spec.name, PICKET_VERSION));
  app.add_option("--config", flags.config_file, "Configuration file (TOML); flags override it")->type_name("FILE");
  app.add_flag("--check-config", flags.check_config, "Validate the configuration and exit");
  app.add_flag("--sample-config", flags.sample_config, "Print a configuration file with every key, and exit");
  app.add_option("--log-level", flags.log_level, "debug, info, warning or error [default info]")
      ->type_name("LEVEL")
      ->check(CLI::IsMember({"debug", "info", "warning", "error"}));
  app.add_option("--log-format", flags.log_format, "text or json, on standard error [default text]")
      ->type_name("FORMAT")
      ->check(CLI::IsMember({"text", "json"}));
  app.allow_extras();
  spec.config->Bool("owner_only", &flags.owner_only,
                    "Whether only this server's own user and root may connect, and only from this machine.\n"
                    "It applies to all of its ports and sockets. `picket dev` sets it for a cluster without security.");
  flags.keys.Declare(&app, *spec.config);
  std::map<std::string, CLI::App*> subs;  // by the tool's name, and by the first of two words
  for (const DaemonTool& tool : spec.tools) {
    const size_t space = tool.name.find(' ');
    CLI::App* parent = &app;
    if (space != std::string::npos) {
      const std::string first = tool.name.substr(0, space);
      if (!subs.contains(first)) subs[first] = app.add_subcommand(first, spec.tool_groups.at(first))->allow_extras();
      parent = subs[first];
    }
    CLI::App* sub = subs[tool.name] = parent->add_subcommand(tool.name.substr(space + 1), tool.summary);
    sub->allow_extras();
    if (!tool.example.empty()) sub->footer(fmt::format("Example:\n  {} {} {}", spec.name, tool.name, tool.example));
    flags.tool_keys[tool.name].Declare(sub, *tool.config);
  }
  try {
    app.parse(argc, argv);
  } catch (const CLI::Success& e) {  // --help, --version
    return app.exit(e);
  } catch (const CLI::ParseError& e) {
    return Complain(spec, kExitUsage, fmt::format("{}; {} --help lists the flags", e.what(), spec.name));
  }
  const auto tool = std::ranges::find_if(spec.tools, [&](const DaemonTool& t) { return subs.at(t.name)->parsed(); });
  const auto chosen = app.get_subcommands();
  CLI::App& used = tool != spec.tools.end() ? *subs.at(tool->name) : chosen.empty() ? app : *chosen.front();
  if (const auto extras = used.remaining(); !extras.empty()) {
    return Complain(spec, kExitUsage, UnknownFlag(used, extras.front()));
  }
  if (const auto forced = posix::ReadOffloadVariable(); !forced) {
    return Complain(spec, kExitUsage, forced.error().message);
  }
  if (tool != spec.tools.end()) return Use(*tool, spec, flags);
  if (!chosen.empty()) {
    return Complain(spec, kExitUsage, fmt::format("{0} needs a command; {1} {0} --help lists them", used.get_name(), spec.name));
  }
  if (flags.sample_config) return PrintResult(spec, spec.config->Sample());
  std::vector<std::string> warnings;
  if (auto configured = Configure(flags, spec, &warnings); !configured) {
    return Complain(spec, kExitUsage, configured.error().message);
  }
  if (flags.check_config) {
    for (const std::string& warning : warnings) Complain(spec, kExitFine, "warning: " + warning);
    return PrintResult(spec, spec.name + ": the configuration is good\n");
  }
  Endpoint http = spec.http != nullptr ? *spec.http : Endpoint();
  const ServiceManager manager = ServiceManager::TakeFromEnvironment();
  int code = kStartAgain;
  while (code == kStartAgain) code = Serve(spec, flags, std::exchange(warnings, {}), manager, &http);
  return code;
}

}  // namespace picket
