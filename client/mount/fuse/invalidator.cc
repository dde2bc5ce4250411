#include "client/mount/fuse/invalidator.h"

#include <unistd.h>

#include "client/mount/state/progress_watch.h"

namespace picket::fuse {
namespace {

// Several, so that a file whose chunkservers are slow does not hold up the others.
constexpr size_t kPageThreads = 4;
constexpr Nanos kStopPollPeriod = 10ms;
// Bounds the work while more than `max_nodes` files are in use, and so stay.
constexpr Nanos kPruneAllDelay = 100ms;

// FUSE_NOTIFY_PRUNE of Linux 6.18, which Debian's libfuse cannot send yet. An older kernel refuses it with EINVAL.
bool SendPrune(fuse_session* session, mount::NodeId node) {
  const struct {
    uint32_t length = 40;  // fuse_out_header
    int32_t code = 9;
    uint64_t unique = 0;
    uint32_t count = 1;  // fuse_notify_prune_out
    uint32_t padding = 0;
    uint64_t spare = 0;
    uint64_t node = 0;
  } message{.node = node};
  static_assert(sizeof(message) == 40);
  return ::write(fuse_session_fd(session), &message, sizeof(message)) == sizeof(message);
}

}  // namespace

Invalidator::Invalidator(PosixEnv& env, Device& device)
    : env_(env),
      device_(device),
      page_threads_(env, env.loop(), "inval-pages", kPageThreads),
      name_thread_(env, env.loop(), "inval-names", 1),
      visit_thread_(env, env.loop(), "visit", 1) {}

// Failures are ignored: they mean that the kernel has nothing cached.
void Invalidator::InvalidateNode(mount::NodeId node, int64_t offset, int64_t length, Fn done) {
  ++queued_nodes_;
  page_threads_.Submit([this, session = device_.session(), node, offset, length, done = std::move(done)]() mutable {
    if (!stopped_) fuse_lowlevel_notify_inval_inode(session, node, offset, length);
    env_.Post([this, done = std::move(done)]() mutable {
      --queued_nodes_;
      if (done) done();
    });
  });
}

void Invalidator::InvalidateEntry(mount::NodeId parent, std::string name, Fn done) {
  if (queued_names_ >= kMaxQueuedNames && !done) return;
  ++queued_names_;
  name_thread_.Submit(
      [this, session = device_.session(), parent, name = std::move(name), done = std::move(done)]() mutable {
        if (!stopped_) fuse_lowlevel_notify_inval_entry(session, parent, name.c_str(), name.size());
        env_.Post([this, done = std::move(done)]() mutable {
          --queued_names_;
          if (done) done();
        });
      });
}

bool Invalidator::Prune(mount::NodeId node) {
  if (!prunes_) prunes_ = SendPrune(device_.session(), 0);  // no node has this ID, so the kernel waits for nothing
  if (!*prunes_ || queued_names_ >= kMaxQueuedNames) return *prunes_;
  ++queued_names_;
  name_thread_.Submit([this, session = device_.session(), node] {
    if (!stopped_) SendPrune(session, node);
    env_.Post([this] { --queued_names_; });
  });
  return true;
}

bool Invalidator::PruneAll() {
  if (prune_all_ == PruneAllState::kIdle && !place_.path.empty()) {
    prune_all_ = PruneAllState::kDue;
    env_.Spawn(RunPruneAll());
  }
  return prunes_all_;
}

Task<> Invalidator::RunPruneAll() {
  co_await env_.Sleep(kPruneAllDelay);
  if (stopped_) co_return;
  prune_all_ = PruneAllState::kRunning;
  ++queued_nodes_;
  std::move_only_function<bool()> drop = [place = place_] { return DropUnusedNames(place); };
  prunes_all_ = co_await page_threads_.Run(std::move(drop));
  --queued_nodes_;
  prune_all_ = PruneAllState::kIdle;
}

void Invalidator::Visit(std::string path, uint64_t inode, std::function<void(Visited)> done) {
  ++queued_names_;
  visit_thread_.Submit([this, place = place_, path = std::move(path), inode, done = std::move(done)]() mutable {
    const Visited outcome = stopped_ ? Visited::kRefused : VisitOwnFile(place, path, inode, &visitor_);
    env_.Post([this, outcome, done = std::move(done)] {
      --queued_names_;
      done(outcome);
    });
  });
}

Task<> Invalidator::Stop(Nanos timeout) {
  stopped_ = true;
  const mount::ProgressWatch watch(env_, timeout);
  while (queued_nodes_ + queued_names_ > 0 && watch.left() > 0ns) co_await env_.Sleep(kStopPollPeriod);
}

}  // namespace picket::fuse
