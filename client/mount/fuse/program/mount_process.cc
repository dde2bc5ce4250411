#include "client/mount/fuse/program/mount_process.h"

#include <sys/socket.h>
#include <sys/stat.h>

#include <fstream>

#include "client/mount/fuse/operations.h"
#include "client/mount/fuse/process_status.h"
#include "client/mount/fuse/program/mount_point.h"
#include "common/base/crc32c.h"
#include "common/base/printable.h"
#include "common/daemon/process_metrics.h"
#include "common/env/posix/process/signals.h"
#include "common/obs/log.h"

namespace picket::fuse {
namespace {

constexpr int kListenAttempts = 20;
constexpr Nanos kListenPause = 50ms;
constexpr char kJobFenced = 'F';  // see client/cli/locks/job_mount.h

// An ID that stays the same when this user mounts here again, until the machine restarts. A new mount ends the
// attachment that has its ID. So the ID must differ between clones of a disk image, which share their machine ID and
// host name, and between containers, which share their boot ID.
std::string StableMountId(const std::string& mount_point) {
  struct stat mounts = {};
  struct stat network = {};
  std::string boot;
  std::getline(std::ifstream("/proc/sys/kernel/random/boot_id"), boot);
  if (boot.empty() || ::stat("/proc/self/ns/mnt", &mounts) != 0 || ::stat("/proc/self/ns/net", &network) != 0)
    return "";
  return fmt::format("{}-{:x}-{:x}-{}-{:08x}", boot, mounts.st_ino, network.st_ino, ::getuid(), Crc32c(mount_point));
}

// A mount of a grant claims this name while it stores its last writes.
std::string StoppingName(const Settings& settings) {
  return fmt::format("stopping-{}-{:08x}", ::getuid(), Crc32c(settings.source + " " + settings.volume.id));
}

mount::Options MountOptionsOf(const Settings& settings, posix::UniqueFd* claim,
                              std::function<void(const Error&)> on_volume_lost) {
  mount::Options options = settings.mount;
  // A predecessor that was unmounted lazily still has the claim, and must be allowed to finish.
  const std::string id = StableMountId(options.mount_point);
  if (!id.empty()) *claim = ClaimName(id);
  if (*claim) options.mount_id = id;
  options.mount_point = WithValidUtf8(options.mount_point);
  options.process_of = [](uint32_t thread) { return ReadProcessStatus(thread).process; };
  options.parent_of = [](uint32_t process) { return ReadProcessStatus(process).parent; };
  options.has_open = HasInodeOpen;
  options.watch_process = WatchProcess;
  options.birth_of = ReadBirth;
  options.on_volume_lost = std::move(on_volume_lost);
  return options;
}

std::string LibfuseOptions(const Settings& settings) {
  std::string options = "subtype=picket,fsname=";
  for (const char c : settings.source) {
    if (c == ',' || c == '\\') options += '\\';
    options += c;
  }
  for (const std::string& option : settings.kernel_options) options += "," + option;
  return options;
}

void MeasureMount(const mount::Counters& now, MetricsPage* page) {
  const auto counter = [page](const char* name, const char* help, uint64_t value) {
    page->Counter(name, help, static_cast<double>(value));
  };
  const auto gauge = [page](const char* name, const char* help, uint64_t value) {
    page->Gauge(name, help, static_cast<double>(value));
  };
  page->Gauge("picket_build_info", "Always 1.", 1, {{"version", PICKET_VERSION}, {"program", "picket-mount"}});
  counter("picket_mount_read_bytes_total", "Bytes that the kernel has read.", now.bytes_read);
  counter("picket_mount_written_bytes_total", "Bytes that the kernel has written.", now.bytes_written);
  counter("picket_mount_attachments_lost_total", "Times that the mount was fenced.", now.attachments_lost);
  counter("picket_mount_fenced_files_total", "Open files that became stale.", now.nodes_fenced);
  counter("picket_mount_discarded_bytes_total", "Bytes written but never committed.", now.bytes_discarded);
  counter("picket_mount_retries_total", "Calls repeated because the cluster did not answer.", now.retries);
  gauge("picket_mount_attached", "1 while the mount holds an attachment.", now.attached ? 1 : 0);
  gauge("picket_mount_nodes", "Files and directories that the kernel knows.", now.nodes);
  gauge("picket_mount_handles", "Open files and directories.", now.handles);
  gauge("picket_mount_write_sessions", "Files with a write session.", now.write_sessions);
  gauge("picket_mount_refused_files", "Files whose accepted writes wait for room.", now.refused_files);
  gauge("picket_mount_locked_files", "Files with a lock.", now.locked_files);
  gauge("picket_mount_buffered_bytes", "Bytes written and not yet durable.", now.buffered_bytes);
  gauge("picket_mount_read_ahead_bytes", "Bytes read and not yet asked for.", now.read_ahead_bytes);
}

}  // namespace

MountProcess::MountProcess(FileSystem& files, Identity identity, Settings settings)
    : env_(static_cast<PosixEnv&>(files.env())),
      settings_(std::move(settings)),
      mount_(files, invalidator_,
             MountOptionsOf(settings_, &mount_id_claim_, std::bind_front(&MountProcess::VolumeLost, this))),
      services_{env_, mount_, device_, users_, groups_, stats_, identity, [this] { ready_.Set(true); }},
      control_(env_, [this] { return device_.Connected() && !invalidator_.IsPruningAll(); }),
      http_(env_, [this](std::string path, const auto&) { return AnswerHttp(std::move(path)); }) {
  services_.job_supervisor = settings_.mount.job_supervisor;
  // A certificate may name the user differently than this machine does, and git insists on owning its files.
  if (identity == Identity::kMountUser) users_.Pin(::getuid(), files.options().user);
  if (identity != Identity::kNumbers) return;
  users_.UseOnlyNumbers();
  groups_.UseOnlyNumbers();
}

Task<Status> MountProcess::Run(Fn on_ready) {
  if (settings_.job && settings_.mount.volume) FollowJob();
  PICKET_CO_TRY(co_await Start());
  std::optional<SignalWatcher> signals;
  if (!settings_.job) signals.emplace(env_, [this] { ended_.Set(); });
  if (co_await ready_.Wait()) {
    co_await AcceptControl();
    on_ready();
    if (settings_.job && !job_socket_.is_open()) FollowJob();
    PICKET_LOG(env_, kInfo, "picket-mount {} has mounted {}", PICKET_VERSION, settings_.source);
  }
  co_await ended_.Wait();
  co_return co_await Stop();
}

Task<Status> MountProcess::Start() {
  if (settings_.metrics) PICKET_CO_TRY(http_.Start(*settings_.metrics));
  if (settings_.volume.granted) co_await AwaitPredecessor();
  PICKET_CO_TRY(co_await Attach());
  started_ = true;
  Fn on_end = [this] {
    ready_.Set(false);
    ended_.Set();
  };
  Status opened =
      device_.Open(settings_.mount.mount_point, LibfuseOptions(settings_), Operations(), &services_, std::move(on_end));
  if (!opened) co_await mount_.Stop(settings_.stop_timeout_ms * 1ms);
  co_return opened;
}

Task<Status> MountProcess::Attach() {
  constexpr Nanos kPause = 1s;
  // The attachment of a volume does its own waiting.
  const Mono end = env_.Now() + (settings_.mount.volume ? 0ns : settings_.wait);
  for (bool told = false;; told = true) {
    if (!settings_.job) PICKET_CO_TRY(CheckStillVacant(settings_.mount.mount_point));
    const Status started = co_await mount_.Start();
    if (started || !IsRetryable(started.error().code) || env_.Now() >= end) co_return started;
    if (!told) PICKET_LOG(env_, kWarning, "waiting for the master: {}", started.error().message);
    co_await env_.Sleep(kPause);
  }
}

Task<> MountProcess::AwaitPredecessor() {
  const Mono deadline = env_.Now() + settings_.stop_timeout_ms * 1ms;
  const std::string name = StoppingName(settings_);
  while (!ClaimName(name) && env_.Now() < deadline) co_await env_.Sleep(kListenPause);
}

Task<> MountProcess::AcceptControl() {
  const auto entry = FindMount(settings_.mount.mount_point);
  if (!entry) co_return;
  invalidator_.SetPlace({settings_.mount.mount_point, entry->device});
  // The last mount with this device number may not have noticed its end yet.
  for (int attempt = 0; attempt < kListenAttempts; ++attempt) {
    if (control_.Listen(entry->device)) co_return;
    co_await env_.Sleep(kListenPause);
  }
  PICKET_LOG(env_, kWarning, "another process has the control socket, so picket umount cannot wait for this mount");
}

void MountProcess::FollowJob() {
  job_socket_.assign(STDIN_FILENO);
  job_socket_.async_wait(asio::posix::descriptor_base::wait_read, [this](const auto&) {
    if (!started_) std::_Exit(EXIT_FAILURE);  // it has only waited for its volume
    ended_.Set();
  });
}

// A job is stopped. Other programs get ESTALE until the mount is removed.
void MountProcess::VolumeLost(const Error& cause) {
  PICKET_LOG(env_, kError, "{}", cause.message);
  if (!job_socket_.is_open()) return;
  std::ignore = ::write(STDIN_FILENO, &kJobFenced, 1);
  ::shutdown(STDIN_FILENO, SHUT_WR);
}

Task<Status> MountProcess::Stop() {
  posix::UniqueFd stopping;
  if (settings_.volume.granted) stopping = ClaimName(StoppingName(settings_));
  control_.StopListening();
  co_await invalidator_.Stop(settings_.stop_timeout_ms * 1ms);
  device_.Close(/*detach=*/!settings_.job || FindJobMount(settings_.mount.mount_point, settings_.job_tag));
  const std::vector<std::string> losses = co_await mount_.Stop(settings_.stop_timeout_ms * 1ms);
  for (const std::string& loss : losses) PICKET_LOG(env_, kError, "writes were lost: {}", loss);
  PICKET_LOG(env_, kInfo, "unmounted");
  mount_id_claim_ = {};
  control_.Finish(losses);
  if (settings_.job && mount_.volume_lost()) co_return Status();  // the job has been told
  if (losses.empty() && job_socket_.is_open()) std::ignore = ::write(STDIN_FILENO, "", 1);
  if (losses.empty()) co_return Status();
  co_return Fail(Code::kIoError, "writes were lost; the log names the files");
}

Task<HttpAnswer> MountProcess::AnswerHttp(std::string path) {
  if (path != "/metrics") co_return HttpAnswer{404, "here is only /metrics\n"};
  MetricsPage page;
  MeasureProcess(&page);
  MeasureMount(mount_.counters(), &page);
  stats_.Measure(&page);
  co_return HttpAnswer{200, page.Text(), "text/plain; version=0.0.4; charset=utf-8"};
}

}  // namespace picket::fuse
