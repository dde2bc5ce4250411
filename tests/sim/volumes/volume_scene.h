// A cluster in which ann owns the volume "v", and everybody may create others. Requests are written as text and sent
// once, so that no client can hide what the master answers.
#pragma once

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/methods.h"
#include "master/metadata/store/meta_store.h"
#include "proto/attachments.pb.h"
#include "proto/volumes.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {

class VolumeScene : public Scene {
 protected:
  static constexpr const char* kAuditFile = "/audit";
  static constexpr Nanos kTtl = 8s;
  static constexpr Nanos kHardLimit = 5min;
  enum class Setup : uint8_t { kSingleMaster, kGroup, kSecureGroup };

  // Who sends a request. A mount renews nothing by itself.
  struct Actor {
    Node* node = nullptr;
    std::string user;
    uint64_t attachment = 0;
    uint64_t volume = 0;
  };

  explicit VolumeScene(Setup setup = Setup::kSingleMaster);
  ~VolumeScene() override;
  void TearDown() override { ExpectConsistentRows(); }

  // On a secure group, "node1" and "node2" are hosts that may only mount, and act for nobody.
  Actor NewHost(const std::string& name, const std::string& fingerprint = "");

  // "ok", the name of a volume's refusal, or else the code.
  static std::string VerdictOf(const Error& error);
  template <class T>
  static std::string Verdict(const Result<T>& result) {
    return result ? "ok" : VerdictOf(result.error());
  }
  template <class T>
  T On(const Actor& actor, Task<T> task) {
    std::optional<T> result = RunTask(world_, *actor.node, std::move(task), 10min);
    return result ? std::move(*result) : Fail(Code::kInternal, "the task did not end");
  }
  static const google::protobuf::Descriptor& RequestTypeOf(proto::Method method);
  // Adds the caller, and a new mutation ID unless the text has one.
  Task<Result<RpcReply>> Call(const Actor& from, proto::Method method, const std::string& text);
  Result<RpcReply> Send(const Actor& from, proto::Method method, const std::string& text);
  // The same, and repeats it while the answer is WAITING_FOR, for at most a minute.
  Result<RpcReply> Insist(const Actor& from, proto::Method method, const std::string& text);
  std::string Try(const Actor& from, proto::Method method, const std::string& text = "") {
    return Verdict(Send(from, method, text));
  }
  template <proto::Method M>
  typename proto::Messages<M>::Response Must(const Actor& from, const std::string& text = "") {
    const auto reply = Insist(from, M, text);
    typename proto::Messages<M>::Response response;
    EXPECT_TRUE(reply && response.ParseFromString(reply->body)) << text << ": " << said_;
    return response;
  }

  // ---- volumes
  std::string Volume(const Actor& from, const std::string& action, const std::string& name,
                     const std::string& more = "");
  void NewVolume(const std::string& name, const std::string& more = "");
  proto::VolumeInfo Info(const std::string& name = "v");
  std::vector<std::string> Listed(const Actor& by);
  // The text of an ATTACH. `more` has further fields of the claim.
  static std::string Claim(const std::string& name, const std::string& id, const std::string& more = "");
  Actor Attach(const Actor& by, const std::string& text);
  Actor Hold(const std::string& name = "v", const std::string& id = "job") { return Attach(ann_, Claim(name, id)); }
  // The field with which a request says that its sender knows every change so far. Only such requests are ordered.
  std::string UpToDate();
  // Returns when its attachment has been released.
  void Unmount(const Actor& mount);
  std::string Renew(const Actor& mount) { return Try(mount, proto::RENEW_ATTACHMENT); }
  void Snapshot(const std::string& action, const std::string& name, const std::string& volume = "v");

  // ---- files
  FileSystem& FilesOf(const Actor& actor);
  // Returns the inode of the closed file.
  uint64_t Put(const Actor& by, const std::string& path, const std::string& bytes);
  // The bytes, or the verdict.
  std::string Content(const Actor& by, const std::string& path);
  uint64_t InodeOf(const std::string& path);
  // The fields with which holder 7 names a new file's session, and its open chunk.
  struct Session {
    std::string name;
    std::string chunk;
    proto::WriteToken token;
  };
  Session BeginFile(const Actor& by, const std::string& path);
  void StallRecoveries() { LoseRequests(proto::BEGIN_RECOVERY, "", 1'000'000); }

  // Of the active master.
  MetaStore& store() { return **store_; }
  // Each inode names the volume that it is in, and the use of each volume is the sum of its files (I1005).
  void ExpectConsistentRows();

  Actor admin_;
  Actor ann_;
  Actor bob_;
  std::string said_;  // the last refusal

 private:
  VolumeScene(Setup setup, std::shared_ptr<MetaStore*> store);
  static Cluster::Shape ShapeOf(Setup setup, const std::shared_ptr<MetaStore*>& store);
  void SecureGroup();
  Actor NewActor(Role role, const std::string& name, const std::string& fingerprint = "");

  const bool secure_;
  const std::shared_ptr<MetaStore*> store_;
  std::deque<FileSystem> file_systems_;
  uint64_t clients_ = 1000;
};

}  // namespace picket::sim
