// A cluster in which one request is sent under a lock. Requests are in protobuf's text format, in which `$name` stands
// for a value that a preparation has noted.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "master/metadata/store/meta_store.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {

class RequestScene : public Scene {
 public:
  // Preparations. None uses the lock, so only the request's own sequencer can fence it.
  void Nothing() {}
  void Directory();
  // Larger than one step of a count or of a guard's survey, and than one of a check for removal.
  void LargeDirectory() { DirectoryOf(1100); }
  void HugeDirectory() { DirectoryOf(4200); }
  void TwoFiles();
  void FileInSnapshot();
  void EmptySession();
  void OpenChunk();
  void SealedChunk();
  void SharedChunk();
  void UncommittedSeal();
  void UncommittedFile();
  void Attachment();
  void FreeVolume();
  void HeldVolume();
  void LostChunk();
  void QuarantinedReplica();
  void ReplicaAhead();
  void StoppedGateway();

 protected:
  using Reply = std::shared_ptr<internal::TaskResult<Result<RpcReply>>>;

  explicit RequestScene(bool secure = false);
  ~RequestScene() override;

  // From now on requests carry its sequencer.
  void TakeLock();
  void DropSequencer() { lock_.Clear(); }
  // Between two turns of the master, as a takeover's batch would.
  void EndLock();
  Reply Send(proto::Method method, std::string text);
  template <class Response>
  Response Ask(proto::Method method, const std::string& text) {
    const Result<RpcReply> reply = Await(Send(method, text));
    EXPECT_TRUE(reply) << text << ": " << reply.error().ToString();
    Response response;
    EXPECT_TRUE(reply && response.ParseFromString(reply->body));
    return response;
  }
  MetaStore& store() { return **store_; }
  int Quarantined();
  bool HasSentOrders();

 private:
  RequestScene(bool secure, std::shared_ptr<MetaStore*> store);
  void Note(const std::string& name, uint64_t value) { values_[name] = std::to_string(value); }
  void DirectoryOf(int names);
  void NoteSession(uint64_t inode, uint64_t generation, uint64_t holder);
  // Loses the client's next request of that method, and notes it as `$withheld`.
  template <class Request>
  void Withhold(proto::Method method);

  const std::shared_ptr<MetaStore*> store_;
  Channel channel_;
  std::map<std::string, std::string> values_;
  proto::Sequencer lock_;
  uint64_t sequence_ = 0;
  std::function<void()> await_client_;
};

}  // namespace picket::sim
