// Several workloads at once: every client does the work of each.
#include <fmt/format.h>

#include "common/env/sync.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

class Together final : public Workload {
 public:
  explicit Together(std::vector<std::unique_ptr<Workload>> parts) : parts_(std::move(parts)) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override {
    std::vector<Task<bool>> all;
    for (auto& part : parts_) all.push_back(Part(part.get(), env, fs, client));
    (void)co_await WhenAll<bool>(env, std::move(all));
  }
  void StoreOpened(MetaStore* store) override {
    for (auto& part : parts_) part->StoreOpened(store);
  }
  void ProcessEnded(size_t client) override {
    for (auto& part : parts_) part->ProcessEnded(client);
  }
  void Stop() override {
    for (auto& part : parts_) part->Stop();
  }
  Task<> Verify(Env* env, FileSystem* fs) override {
    for (auto& part : parts_) co_await part->Verify(env, fs);
  }
  std::string Summary() const override {
    std::string all;
    for (auto& part : parts_) all += (all.empty() ? "" : " ") + part->Summary();
    return all;
  }

 private:
  static Task<bool> Part(Workload* part, Env* env, FileSystem* fs, size_t client) {
    co_await part->Work(env, fs, client);
    co_return true;
  }

  const std::vector<std::unique_ptr<Workload>> parts_;
};

}  // namespace

std::unique_ptr<Workload> MakeTogether(std::vector<std::unique_ptr<Workload>> parts) {
  return std::make_unique<Together>(std::move(parts));
}

}  // namespace picket::sim
