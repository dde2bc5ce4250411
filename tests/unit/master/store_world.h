// One simulated node whose only process is a metadata store, or something that has one as its member `store`.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "master/metadata/store/meta_store.h"
#include "tests/sim/world/node.h"
#include "tests/sim/world/world.h"
#include "tests/support/test_duty.h"

namespace picket::test {

struct StoreProcess {
  explicit StoreProcess(Env& env) : store(env, MetaStore::Options{"meta", 1 << 20}) {}
  MetaStore store;
};

template <class Process = StoreProcess>
struct StoreWorldOf {
  explicit StoreWorldOf(sim::Config config = {}, uint64_t seed = 1)
      : world(config, seed), node(world.AddNode("master")) {}
  ~StoreWorldOf() {
    if (node.alive()) node.Crash(sim::Node::Death::kProcess);
  }
  // Empty when the node died.
  std::optional<Status> Open() {
    node.Start([](Env& env) { return std::make_unique<sim::Running<Process>>(env); });
    return sim::RunTask(world, node, store().Open());
  }
  void MustOpen() {
    auto opened = Open();
    ASSERT_TRUE(opened.has_value());
    ASSERT_TRUE(*opened) << opened->error().ToString();
  }
  void Restart(sim::Node::Death death = sim::Node::Death::kPower) {
    node.Crash(death);
    MustOpen();
  }
  Process& process() { return *node.As<Process>(); }
  MetaStore& store() { return process().store; }
  std::optional<Result<uint64_t>> Commit(Batch batch) {
    return sim::RunTask(world, node, TestDuty::Of(store()).Commit(std::move(batch)));
  }
  sim::World world;
  sim::Node& node;
};

inline Batch One(std::string key, std::string value) {
  Batch b;
  b.Put(std::move(key), std::move(value));
  return b;
}

}  // namespace picket::test
