// picket-csi. The controller and the node plugin keep no state, so a signal simply ends them.
#include <fcntl.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <thread>

#include "client/csi/base/identity_service.h"
#include "client/csi/base/log.h"
#include "client/csi/base/mount_program.h"
#include "client/csi/command_line.h"
#include "client/csi/controller/controller_service.h"
#include "client/csi/node/mounter_service.h"
#include "client/csi/node/node_service.h"
#include "common/env/posix/fd.h"

namespace picket::csi {
namespace {

// It outlasts a fail-over. The sidecars repeat a call that has failed.
constexpr uint32_t kOperationTimeoutMs = 30'000;
constexpr Nanos kLoginPause = 2s;
constexpr Nanos kRenewalInterval = 1min;

// Without destructors, because other threads are in the middle of calls.
[[noreturn]] void Quit(std::string_view cause) {
  Log("picket-csi: {}", cause);
  std::_Exit(EXIT_FAILURE);
}

std::unique_ptr<grpc::Server> Serve(const Settings& settings, std::initializer_list<grpc::Service*> services) {
  grpc::ServerBuilder builder;
  builder.AddListeningPort("unix:" + settings.socket, grpc::InsecureServerCredentials());
  for (grpc::Service* const service : services) builder.RegisterService(service);
  std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  if (!server)
    Quit(fmt::format("cannot listen at {}; check that its directory exists and is writable", settings.socket));
  Log("picket-csi {}: the {} listens at {}", PICKET_VERSION, settings.command, settings.socket);
  return server;
}

void RunController(const Settings& settings) {
  Connection connection({.master = settings.masters,
                         .operation_timeout_ms = kOperationTimeoutMs,
                         .user = settings.user,
                         .credentials = settings.credentials,
                         .inherit_locks = false});
  IdentityService identity(settings.driver_name);
  ControllerService controller(connection);
  const auto server = Serve(settings, {&identity, &controller});
  if (settings.kubernetes) MoveVolumesFromLostNodes(*settings.kubernetes, connection);
  server->Wait();
}

NodeLogin AwaitLogin(const Settings& settings) {
  if (settings.invitation_file.empty()) return {.host = settings.node_name};
  for (std::string last;; std::this_thread::sleep_for(kLoginPause)) {
    auto login = LogIn(settings.masters, settings.state_directory, settings.invitation_file);
    if (login) return std::move(*login);
    const std::string cause = Describe(login.error());
    if (std::exchange(last, cause) != cause) Log("waiting to log in: {}", cause);
  }
}

void RunNode(const Settings& settings) {
  const NodeLogin login = AwaitLogin(settings);
  MountProbe probe;
  Staging staging(settings.state_directory + std::string(kMounterSocket), settings.masters, login, probe);
  IdentityService identity(settings.driver_name);
  NodeService node({settings.node_name, login.host}, staging, probe);
  const auto server = Serve(settings, {&identity, &node});
  if (settings.kubernetes) {
    std::thread(RestartPodsOfDeadMounts, *settings.kubernetes, settings.node_name, std::ref(probe)).detach();
  }
  for (;;) {
    std::this_thread::sleep_for(kRenewalInterval);
    RenewLogin(settings.masters, login);
  }
}

void RunMounter(const Settings& settings, const std::function<void()>& await_signal) {
  const char* const state = settings.state_directory.c_str();
  std::error_code ignored;
  std::filesystem::create_directories(state, ignored);
  const posix::UniqueFd directory(::open(state, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory) Quit(posix::ErrnoError(errno, "open", state).message);
  if (::flock(directory.get(), LOCK_EX | LOCK_NB) != 0) Quit(fmt::format("another mounter uses {}", state));
  const auto program = MountProgramPath();
  if (!program) Quit(program.error().message);
  MounterService mounter(*program);
  const auto server = Serve(settings, {&mounter});
  await_signal();
  mounter.Stop();
  std::_Exit(EXIT_SUCCESS);
}

int Main(int argc, char** argv) {
  const auto settings = ParseCommandLine(argc, argv);
  if (!settings) return settings.error();
  ::umask(022);  // only this user may connect to a socket
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGCHLD, SIG_DFL);
  // The first process of a container gets no signal for which it has only the default action.
  sigset_t stops;
  sigemptyset(&stops);
  sigaddset(&stops, SIGTERM);
  sigaddset(&stops, SIGINT);
  ::pthread_sigmask(SIG_BLOCK, &stops, nullptr);
  const auto await_signal = [stops] {
    int received = 0;
    ::sigwait(&stops, &received);
  };
  if (settings->command == "mounter") RunMounter(*settings, await_signal);
  std::thread(settings->command == "node" ? RunNode : RunController, *settings).detach();
  await_signal();
  std::_Exit(EXIT_SUCCESS);
}

}  // namespace
}  // namespace picket::csi

int main(int argc, char** argv) try { return picket::csi::Main(argc, argv); } catch (const std::exception& error) {
  std::fprintf(stderr, "picket-csi: %s\n", error.what());
  return EXIT_FAILURE;
}
