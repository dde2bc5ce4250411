// A scene with a volume "v" whose sole writer runs on the machine `holder_`. Its chunks have 1 MiB.
#pragma once

#include "client/core/volumes.h"
#include "common/base/volume_paths.h"
#include "tests/sim/mount/mount_scene.h"
#include "tests/sim/workloads/volume_host.h"

namespace picket::sim {

class VolumeMountScene : public MountScene {
 protected:
  static constexpr uint64_t kVolumeBytes = 4 * kMiB;
  static constexpr Nanos kBeyondIdle = 7s;  // sessions end after it

  VolumeMountScene() {
    proto::SetAttributesRequest small_chunks;
    small_chunks.set_path(std::string(kVolumesPath));
    small_chunks.set_chunk_size(kMiB);
    EXPECT_TRUE(Do(fs_->Mkdir(std::string(kVolumesPath), false, 0755)) && Do(fs_->SetAttributes(small_chunks)));
    Ask(proto::VolumeRequest::CREATE);
    TakeOver();
  }

  proto::VolumeInfo Ask(proto::VolumeRequest::Action action) {
    proto::VolumeRequest request;
    request.set_action(action);
    request.set_name("v");
    request.set_id("holder");
    request.set_size(kVolumeBytes);
    return Do(volumes::Call(fs_.get(), request)).value().volumes(0);
  }
  // Kills the holder, and mounts the volume anew.
  void TakeOver() {
    holder_.node.Crash(Node::Death::kProcess);
    holder_.node.Start([this](Env& env) {
      mount::Options options;
      options.soft_limit_ms = kSoftLimit / 1ms;
      options.volume = {.name = "v", .id = "holder", .wait = 1min};
      return std::make_unique<Running<VolumeHost>>(env, fs_->options(), options);
    });
    Must(holder_, mounted().Start());
  }

  VolumeHost& host() const { return *holder_.node.As<VolumeHost>(); }
  mount::Mount& mounted() const { return host().mount(); }
  mount::Created Create(const std::string& path) { return Must(holder_, host().Open(path, 0644)); }
  Task<Status> WriteAt(const mount::Created& file, uint64_t offset, const std::string& bytes) {
    return mounted().Write({.pid = kPid}, file.opened.handle, offset, Buffer::Copy(bytes), {});
  }
  Task<Status> Sync(const mount::Created& file) { return mounted().Fsync({.pid = kPid}, file.opened.handle); }
  void Resize(const mount::Created& file, uint64_t length) {
    Must(holder_, mounted().SetAttributes({.pid = kPid}, file.entry.node, {.size = length}));
  }
  mount::NodeId WriteAndClose(const std::string& path, const std::string& bytes) {
    const mount::Created file = Create(path);
    Must(holder_, WriteAt(file, 0, bytes));
    Must(holder_, host().Close(file.opened.handle));
    return file.entry.node;
  }
  void MakeDirectory(const std::string& name) {
    host().Remember(Must(holder_, mounted().Mkdir({.pid = kPid}, mount::kRootNode, name, {.mode = 0755})));
  }
  mount::Attributes AttributesAt(const std::string& path) {
    return Must(holder_, mounted().GetAttributes({.pid = kPid}, Must(holder_, host().Lookup(path)).node));
  }
  std::string Content(const std::string& path) { return Must(holder_, host().ReadFile(path)); }
  void Forget(bool directories) { On(holder_, Forgetting(&host(), directories)); }

  const Machine holder_{world_.AddNode("holder")};  // it runs a VolumeHost

 private:
  static Task<bool> Forgetting(VolumeHost* host, bool directories) {
    host->Forget(directories);
    co_return true;
  }
};

}  // namespace picket::sim
