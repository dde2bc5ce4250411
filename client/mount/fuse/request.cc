#include "client/mount/fuse/request.h"

#include <sys/sysmacros.h>

#include <algorithm>
#include <array>

#include "client/mount/fuse/errno_of.h"
#include "client/mount/fuse/process_status.h"
#include "common/env/posix/process/os_user.h"

namespace picket::fuse {
namespace {

constexpr Nanos kSignalCheckPeriod = 100ms;
constexpr Nanos kExitCheckDelay = 2s;
constexpr uint32_t kNobody = 65534;  // shown for a name that this machine does not know

using KindBits = std::pair<mount::Kind, mode_t>;
constexpr KindBits kTypeBits[] = {
    {mount::Kind::kFile, S_IFREG},        {mount::Kind::kDirectory, S_IFDIR}, {mount::Kind::kSymlink, S_IFLNK},
    {mount::Kind::kFifo, S_IFIFO},        {mount::Kind::kSocket, S_IFSOCK},   {mount::Kind::kCharacterDevice, S_IFCHR},
    {mount::Kind::kBlockDevice, S_IFBLK},
};

mode_t TypeBitsOf(mount::Kind kind) {
  const auto* const found = std::ranges::find(kTypeBits, kind, &KindBits::first);
  return found != std::end(kTypeBits) ? found->second : S_IFREG;
}

timespec TimespecOf(int64_t ns) {
  constexpr int64_t kSecond = 1'000'000'000;
  const bool borrow = ns % kSecond < 0;
  return {.tv_sec = ns / kSecond - (borrow ? 1 : 0), .tv_nsec = ns % kSecond + (borrow ? kSecond : 0)};
}

struct stat StatWithIds(const Services& services, const mount::Attributes& attributes, uint32_t owner, uint32_t group) {
  struct stat status = {};
  status.st_ino = attributes.inode;
  status.st_mode = TypeBitsOf(attributes.kind) | attributes.mode;
  status.st_nlink = attributes.links;
  status.st_uid = owner;
  status.st_gid = group;
  status.st_rdev = makedev(attributes.device_major, attributes.device_minor);
  // The holder of a volume chooses these freely, so they must give it nothing on another mount.
  if (attributes.in_volume && services.identity != Identity::kNumbers && attributes.kind != mount::Kind::kDirectory) {
    status.st_mode &= ~static_cast<mode_t>(S_ISUID | S_ISGID);
    status.st_rdev = 0;
  }
  status.st_size = static_cast<off_t>(attributes.size);
  status.st_blocks = static_cast<blkcnt_t>(attributes.blocks);
  status.st_blksize = attributes.kind == mount::Kind::kFile ? Device::kMaxWriteBytes : 0;
  status.st_atim = TimespecOf(attributes.atime_ns);
  status.st_mtim = TimespecOf(attributes.mtime_ns);
  status.st_ctim = TimespecOf(attributes.ctime_ns);
  return status;
}

fuse_entry_param ParamWithStat(const mount::Entry& entry, const struct stat& status) {
  return {.ino = entry.node, .attr = status, .attr_timeout = SecondsOf(entry.attributes.valid_for)};
}

}  // namespace

mount::Kind KindOfMode(mode_t mode) {
  const auto* const found = std::ranges::find(kTypeBits, mode & S_IFMT, &KindBits::second);
  return found != std::end(kTypeBits) ? found->first : mount::Kind::kFile;
}

std::optional<fuse_entry_param> CachedParamOf(const Services& services, const mount::Entry& entry) {
  const auto owner = services.users.CachedIdOf(entry.attributes.owner, kNobody);
  const auto group = services.groups.CachedIdOf(entry.attributes.group, kNobody);
  if (!owner || !group) return std::nullopt;
  return ParamWithStat(entry, StatWithIds(services, entry.attributes, *owner, *group));
}

bool DeliverEntry(fuse_req_t request, mount::Entry entry, fuse_entry_param param, const fuse_file_info* file) {
  bool taken = false;
  ServicesOf(request).mount.Deliver(std::array{&entry}, [&] {
    param.entry_timeout = SecondsOf(entry.valid_for);
    taken = (file != nullptr ? fuse_reply_create(request, &param, file) : fuse_reply_entry(request, &param)) == 0;
  });
  return taken;
}

Request::Request(fuse_req_t request, std::string_view operation)
    : request_(request), services_(ServicesOf(request)), operation_(operation), began_(services_.env.Now()) {
  services_.stats.Began();
  const pid_t thread = fuse_req_ctx(request)->pid;
  caller_.pid = thread != 0 ? static_cast<uint32_t>(thread) : mount::kHiddenProcess;
  caller_.interrupt = std::make_shared<mount::Interrupt>();
  fuse_req_interrupt_func(
      request, [](fuse_req_t, void* self) { static_cast<Request*>(self)->CheckSignalsSoon(); }, this);
}

// The check runs from a timer, because the operation may not have said yet which signals end it.
void Request::CheckSignalsSoon(Nanos delay) {
  signal_check_.emplace(services_.env, delay,
                        [this] { ShouldEnd() ? caller_.interrupt->Raise() : CheckSignalsSoon(kSignalCheckPeriod); });
}

bool Request::ShouldEnd() const {
  if (ended_by_ == EndedBy::kAnySignal) return true;
  const ProcessStatus status = ReadProcessStatus(caller_.pid);
  if (status.ending) return true;
  if (ended_by_ != EndedBy::kCtrlC || !status.handles_sigint) return false;
  // Volumes hold databases, and PostgreSQL's processes send each other SIGINT to cancel a query or start a checkpoint.
  return services_.identity != Identity::kNumbers || HasTerminal(caller_.pid);
}

void Request::LetExitingJobGo() {
  if (services_.job_supervisor == 0) return;
  exit_check_.emplace(services_.env, kExitCheckDelay, [this] {
    const ProcessStatus status = ReadProcessStatus(caller_.pid);
    if (status.exiting && status.parent == services_.job_supervisor) caller_.interrupt->Raise();
  });
}

Request::~Request() { services_.stats.Ended(operation_, services_.env.Now() - began_); }

Task<Status> Request::Identify() {
  const fuse_ctx* const context = fuse_req_ctx(request_);
  PICKET_CO_ASSIGN(name, co_await services_.users.NameOf(context->uid));
  std::vector<std::string> names{std::move(name)};
  if (services_.identity == Identity::kNumbers) names.push_back(std::to_string(context->gid));
  if (services_.identity == Identity::kUserAndGroups) {
    // Read for each call, since a process may change its groups at any time.
    std::vector<uint32_t> ids = ReadProcessStatus(caller_.pid).groups;
    std::erase(ids, context->gid);
    ids.insert(ids.begin(), context->gid);
    ids.resize(std::min(ids.size(), kMaxSentGroups));
    for (const uint32_t id : ids) {
      PICKET_CO_ASSIGN(group, co_await services_.groups.NameOf(id));
      names.push_back(std::move(group));
    }
  }
  if (services_.recent_users.size() >= kMaxRecentUsers) services_.recent_users.clear();
  std::shared_ptr<const mount::User>& user = services_.recent_users[names];
  if (!user) {
    user = std::make_shared<mount::User>(names.front(), names.size() > 1 ? names[1] : "",
                                         std::vector(names.begin() + 1, names.end()));
  }
  caller_.user = user;
  co_return Status();
}

Task<Result<struct stat>> Request::StatOf(const mount::Attributes& attributes) {
  PICKET_CO_ASSIGN(owner, co_await services_.users.IdOf(attributes.owner));
  PICKET_CO_ASSIGN(group, co_await services_.groups.IdOf(attributes.group));
  co_return StatWithIds(services_, attributes, owner.value_or(kNobody), group.value_or(kNobody));
}

Task<Result<fuse_entry_param>> Request::ParamOf(const mount::Entry& entry) {
  if (const auto param = CachedParamOf(services_, entry)) co_return *param;
  PICKET_CO_ASSIGN(status, co_await StatOf(entry.attributes));
  co_return ParamWithStat(entry, status);
}

Status Request::Reply(Status outcome) {
  if (outcome) fuse_reply_err(request_, 0);
  return outcome;
}

Task<Status> Request::ReplyEntry(Result<mount::Entry> entry) {
  if (!entry) co_return Fail(std::move(entry).error());
  const auto param = co_await ParamOf(*entry);
  // The kernel never forgets a lookup that did not reach it.
  if (!param || !DeliverEntry(request_, *entry, *param)) mount().Forget(entry->node, 1);
  if (!param) co_return Fail(param.error());
  co_return Status();
}

Task<Status> Request::ReplyAttributes(Result<mount::Attributes> attributes) {
  if (!attributes) co_return Fail(std::move(attributes).error());
  PICKET_CO_ASSIGN(status, co_await StatOf(*attributes));
  fuse_reply_attr(request_, &status, SecondsOf(attributes->valid_for));
  co_return Status();
}

void Request::ReplyError(const Error& error) {
  int error_number = ErrnoOf(error);
  // The process may survive after all, if another thread has installed a handler. It would repeat the change after
  // EINTR.
  if (ended_by_ == EndedBy::kFatalSignal && error_number == EINTR) error_number = EIO;
  // From fcntl(2), EACCES means that another process has the lock, so programs would wait for it.
  if (error.subdetail == ErrorDetail::kInVolume && std::string_view(operation_) == "setlk") error_number = EPERM;
  fuse_reply_err(request_, error_number);
  services_.stats.Failed(operation_, error_number, error);
}

}  // namespace picket::fuse
