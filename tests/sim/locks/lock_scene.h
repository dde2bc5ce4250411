// A scene in which clients on nodes of their own compete for "/locks/l".
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "common/identity/sequencer_text.h"
#include "tests/sim/attachments/test_mount.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {

class LockScene : public FenceScene {
 protected:
  using Taken = Result<std::shared_ptr<LockSession>>;
  static constexpr char kLock[] = "/locks/l";

  struct Contender {
    Node& node;
    std::unique_ptr<FileSystem> fs;
    std::shared_ptr<internal::TaskResult<Taken>> result = std::make_shared<internal::TaskResult<Taken>>();

    std::string state() const { return result->value ? Outcome(*result->value) : "waits"; }
    const Taken& taken() const { return result->value.value(); }
  };

  LockScene() { EXPECT_TRUE(Do(fs_->Mkdir("/locks", false, 0777))); }
  ~LockScene() override {
    writer_.reset();
    for (Contender& contender : contenders_) contender.node.Resume();
    world_.RunFor(1s);
    for (Contender& contender : contenders_) {
      if (contender.node.alive()) contender.node.Crash(Node::Death::kProcess);
    }
  }

  Contender& NewClient(const std::string& user = "") {
    Node& node = world_.AddNode("contender" + std::to_string(contenders_.size()));
    node.Start();
    FileSystemOptions options;
    options.master = cluster_.master_endpoint();
    options.user = options.group = user.empty() ? fs_->options().user : user;
    return contenders_.emplace_back(node, std::make_unique<FileSystem>(node, options));
  }
  // A new client asks for the lock, and the master has its request on return.
  Contender& Take(const LockOptions& options = {.wait = 10min}, const std::string& path = kLock) {
    Contender& contender = NewClient();
    contender.node.Spawn(internal::RunAndKeep<Taken>(contender.result, contender.fs->Lock(path, options)));
    world_.RunFor(300ms);
    return contender;
  }
  void Release(const Contender& holder) {
    ASSERT_EQ(holder.state(), "OK");
    ASSERT_EQ(Outcome(RunTask(world_, holder.node, LockSession::Release(*holder.taken(), 1min)).value()), "OK");
    world_.RunFor(200ms);
  }
  std::unique_ptr<FileSystem> Under(const Contender& holder) {
    return Do(fs_->UnderLock(SequencerText(holder.taken().value()->sequencer()))).value();
  }

 private:
  std::deque<Contender> contenders_;
};

}  // namespace picket::sim
