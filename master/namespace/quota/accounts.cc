#include "master/namespace/quota/accounts.h"

#include <fmt/format.h>

namespace picket {
namespace {

constexpr size_t kStep = 64;    // entries looked at between two turns
constexpr size_t kSmall = 100;  // a tree of at most this many names is counted with its parent

}  // namespace

Task<Status> CountFromBelow(Env& env, MetaStore& store, Namespace& names, InodeId top, Mono deadline) {
  struct Level {
    InodeId directory;
    std::string last;  // name that was looked at
  };
  std::vector<Level> levels{{top, ""}};
  Quotas& quotas = names.quotas();
  while (!levels.empty()) {
    if (env.Now() >= deadline) {
      co_return Fail(Error(Code::kDeadlineExceeded, "counting what is there takes longer than the caller waits")
                         .WithNextStep("repeat it: it goes on from where it is"));
    }
    co_await env.Sleep(Nanos(0));
    Level& level = levels.back();
    auto page = names.List(level.directory, level.last, kStep);
    if (!page) co_return Fail(page.error());
    bool deeper = false;
    for (const Entry& entry : *page) {
      level.last = entry.inode.name();
      if (!entry.is_directory() || quotas.all().contains(entry.id)) continue;
      auto small = quotas.Below(entry.id, kSmall);
      if (!small) co_return Fail(small.error());
      if (*small) continue;
      levels.push_back(Level{entry.id, ""});  // `level` is not used after it
      deeper = true;
      break;
    }
    if (deeper || page->size() == kStep) continue;
    // Every large directory in it is one row now; its files are counted whatever their number.
    const InodeId directory = levels.back().directory;
    levels.pop_back();
    auto entry = names.Get(directory);
    if (!entry || quotas.all().contains(directory)) continue;
    if (quotas.all().size() >= Quotas::kMaxQuotas) {
      co_return Fail(Error(Code::kInvalidArgument,
                           fmt::format("too many directories are below it to be counted: {}", Quotas::kMaxQuotas))
                         .WithNextStep("limit directories further down"));
    }
    auto below = quotas.Below(directory, SIZE_MAX);
    if (!below) co_return Fail(below.error());
    Batch batch;
    quotas.Set(&batch, directory, entry->inode, **below, std::nullopt, std::nullopt);
    auto committed = co_await store.Commit(std::move(batch));
    if (!committed) co_return Fail(committed.error());
  }
  co_return Status();
}

}  // namespace picket
