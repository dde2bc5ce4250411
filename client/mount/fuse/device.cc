#include "client/mount/fuse/device.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>

#include "client/mount/fuse/syncfs.h"
#include "common/env/posix/fd.h"

namespace picket::fuse {
namespace {

constexpr size_t kWriteHeaderBytes = sizeof(fuse_in_header) + sizeof(fuse_write_in);
constexpr size_t kRequestsPerTurn = 16;  // so that the sockets get their turn

// Holds back what is written to a descriptor.
class CapturedOutput {
 public:
  explicit CapturedOutput(int fd) : fd_(fd) {
    if (file_ && saved_) ::dup3(file_.get(), fd_, flags_);
  }
  ~CapturedOutput() {
    if (file_ && saved_) ::dup3(saved_.get(), fd_, flags_);
  }
  CapturedOutput(const CapturedOutput&) = delete;

  std::string Bytes() const {
    std::string bytes(1024, '\0');
    bytes.resize(static_cast<size_t>(std::max<ssize_t>(::pread(file_.get(), bytes.data(), bytes.size(), 0), 0)));
    return bytes;
  }

 private:
  const int fd_;
  const int flags_ = (::fcntl(fd_, F_GETFD) & FD_CLOEXEC) != 0 ? O_CLOEXEC : 0;
  const posix::UniqueFd file_{::memfd_create("captured", MFD_CLOEXEC)};
  const posix::UniqueFd saved_{::fcntl(fd_, F_DUPFD_CLOEXEC, 0)};
};

std::string AsOneLine(std::string text) {
  while (text.ends_with('\n')) text.pop_back();
  std::ranges::replace(text, '\n', ' ');
  return text;
}

// Before 3.17, libfuse accepts FUSE_CAP_PARALLEL_DIROPS but leaves it out of its reply (libfuse pull request 861). The
// kernel would then send one lookup at a time for each directory. A kernel ignores a flag that it does not know.
void ProcessInit(fuse_session* session, const fuse_buf& request) {
  const int fd = fuse_session_fd(session);
  std::string reply;
  {
    const CapturedOutput captured(fd);
    fuse_session_process_buf(session, &request);
    reply = captured.Bytes();
  }
  if (fuse_init_out out{}; reply.size() >= sizeof(fuse_out_header) + sizeof out) {
    fuse_init_in in{};
    std::memcpy(&in, static_cast<const char*>(request.mem) + sizeof(fuse_in_header), sizeof in);
    std::memcpy(&out, reply.data() + sizeof(fuse_out_header), sizeof out);
    out.flags |= FUSE_PARALLEL_DIROPS;
    AskForSyncFs(in, &out);
    std::memcpy(reply.data() + sizeof(fuse_out_header), &out, sizeof out);
  }
  // It fails only if the connection has ended, which the next read reports.
  if (!reply.empty()) std::ignore = ::write(fd, reply.data(), reply.size());
}

}  // namespace

Status Device::Open(const std::string& mount_point, const std::string& options, const fuse_lowlevel_ops& operations,
                    void* context, Fn on_end) {
  const CapturedOutput errors(STDERR_FILENO);  // libfuse and fusermount3 say only there why they failed
  fuse_args args = FUSE_ARGS_INIT(0, nullptr);
  for (const char* word : {"picket-mount", "-o", options.c_str()}) fuse_opt_add_arg(&args, word);
  session_ = fuse_session_new(&args, &operations, sizeof operations, context);
  fuse_opt_free_args(&args);
  if (session_ == nullptr || fuse_session_mount(session_, mount_point.c_str()) != 0) {
    const std::string said = AsOneLine(errors.Bytes());
    // Even fusermount3, which runs as root, may not mount in an unprivileged container.
    if (said.ends_with("mount failed: Operation not permitted") || said.contains("failed to exec fusermount3")) {
      return Fail(Error(Code::kUnsupported, "FUSE is not available: " + said)
                      .WithNextStep("mounting needs CAP_SYS_ADMIN, which a container must be given"));
    }
    if (said.ends_with("mount failed: Permission denied")) {
      return Fail(Error(Code::kUnsupported, "FUSE is not available: " + said)
                      .WithNextStep("allow the mount in the AppArmor or SELinux policy"));
    }
    return Fail(Code::kPermissionDenied, "cannot mount: " + said);
  }
  const int fd = fuse_session_fd(session_);
  ::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) | O_NONBLOCK);
  readable_.assign(fd);
  on_end_ = std::move(on_end);
  request_ = Buffer::Allocate(kWriteHeaderBytes + kMaxWriteBytes);
  AwaitRequests();
  return {};
}

void Device::Close(bool detach) {
  if (!readable_.is_open()) return;
  on_end_ = nullptr;
  readable_.release();
  fuse_session_exit(session_);
  if (detach) fuse_session_unmount(session_);
}

bool Device::Connected() {
  pollfd device{.fd = readable_.native_handle()};
  return readable_.is_open() && ::poll(&device, 1, 0) != 1;
}

void Device::AwaitRequests() {
  readable_.async_wait(asio::posix::descriptor_base::wait_read, [this](const boost::system::error_code&) {
    for (size_t left = kRequestsPerTurn; left > 0 && on_end_ && DispatchOne();) --left;
    if (on_end_) AwaitRequests();
  });
}

bool Device::DispatchOne() {
  // The headers of a WRITE go to one buffer, so that its payload begins a pooled one and needs no copy.
  if (payload_.empty()) payload_ = env_.Allocate(kMaxWriteBytes);
  const std::array<iovec, 2> parts{{{request_.data(), kWriteHeaderBytes}, {payload_.data(), payload_.size()}}};
  const ssize_t got = ::readv(readable_.native_handle(), parts.data(), parts.size());
  if (got < 0) {
    const int error = errno;
    if (error == EAGAIN) return false;
    if (error == EINTR || error == ENOENT) return true;  // ENOENT: the request was interrupted
    if (error != ENODEV) env_.Log(LogLevel::kError, posix::ErrnoError(error, "read", "/dev/fuse").message);
    std::exchange(on_end_, nullptr)();
    return false;
  }
  const uint32_t opcode = reinterpret_cast<const fuse_in_header*>(request_.data())->opcode;
  const size_t size = opcode == FUSE_SYNCFS ? SyncFsAsFsyncDir(request_.data()) : static_cast<size_t>(got);
  if (size > kWriteHeaderBytes && opcode != FUSE_WRITE) {
    std::memcpy(request_.data() + kWriteHeaderBytes, payload_.data(), size - kWriteHeaderBytes);
  }
  // NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): libfuse has no name for an empty set of flags
  constexpr fuse_buf_flags kInMemory{};
  const fuse_buf request{.size = size, .flags = kInMemory, .mem = request_.data()};
  if (opcode == FUSE_INIT) {
    ProcessInit(session_, request);
  } else {
    fuse_session_process_buf(session_, &request);
  }
  return true;
}

bool Device::WriteIsUnprivileged() const {
  fuse_write_in write{};
  std::memcpy(&write, request_.data() + sizeof(fuse_in_header), sizeof write);
  return (write.write_flags & FUSE_WRITE_KILL_SUIDGID) != 0;
}

Buffer Device::TakePayload(size_t size) {
  if (size > kMaxWriteBytes / 2) return std::exchange(payload_, Buffer()).Slice(0, size);
  Buffer copy = env_.Allocate(size);
  std::copy_n(payload_.data(), size, copy.data());
  return copy;
}

}  // namespace picket::fuse
