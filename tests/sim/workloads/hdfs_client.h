// An HDFS client for the simulator. It talks to gateways as Java's DFSClient does: it repeats a call at the next
// gateway under the same call id, and repairs its pipeline after a failure.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "client/gateway/base/byte_stream.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::sim {

// Closes the stream unless the scope ends in time.
class StreamTimeout {
 public:
  StreamTimeout(gateway::ByteStream& stream, Nanos timeout)
      : timer_(stream.env(), timeout, [&stream, scope = std::weak_ptr(scope_)] {
          if (!scope.expired()) stream.Close();
        }) {}

 private:
  // A timer that has fired during a pause cannot be cancelled, and may run after the end of the scope.
  const std::shared_ptr<Unit> scope_ = std::make_shared<Unit>();
  const ScopedTimer timer_;
};

// Waits for the first byte of a gateway's response. After the timeout it closes the connection, unless it hides the
// disconnection as a proxy may: then the connection stays open until the gateway responds.
Task<Status> AwaitResponse(std::shared_ptr<gateway::ByteStream> stream, Nanos timeout, bool hides_disconnection);

class HdfsClient {
 public:
  // `hosts` have gateways on the standard ports.
  HdfsClient(Env& env, std::vector<std::string> hosts, std::string user);

  // An exception is an error whose message begins with the class name: kStaleGeneration for LeaseExpiredException,
  // kNotFound, kAlreadyExists, kLeaseConflict, and kIoError for the rest.
  Task<Status> Call(std::string method, const google::protobuf::MessageLite& request,
                    google::protobuf::MessageLite* response = nullptr);
  // All that is readable of a file, through the gateway on `host`.
  Task<Result<std::string>> Read(std::string path, std::string host);
  Task<Status> ReadBlock(hadoop::LocatedBlock block, std::string host, std::string* bytes);

  Env& env;
  const std::vector<std::string> hosts;
  const std::string user;
  const std::string name;
  size_t gateway = 0;  // that calls go to
  int32_t next_call_id = 0;
  Nanos timeout = 20s;  // for each answer
  bool hides_disconnection = false;

 private:
  Task<Status> CallAt(std::string host, std::string frames, google::protobuf::MessageLite* response);
};

// One writeBlock connection.
class BlockPipeline {
 public:
  struct Packet {
    int64_t sequence = 0;
    uint64_t offset = 0;  // in the block
    std::string data;
    bool sync = false;
    bool last = false;
  };
  static constexpr uint32_t kCreate = 6, kStreamingRecovery = 3, kCloseRecovery = 5;

  // `block.length()` bytes were acknowledged, and `sent` were sent. With `fan_out`, the block's token, it is a pipeline
  // of one.
  static Task<Result<std::unique_ptr<BlockPipeline>>> Open(HdfsClient* client, std::string host, hadoop::Block block,
                                                           uint32_t stage, uint64_t sent,
                                                           const hadoop::Token* fan_out = nullptr);
  BlockPipeline(HdfsClient* client, std::unique_ptr<gateway::ByteStream> stream, int nodes)
      : client_(client), stream_(std::move(stream)), nodes_(nodes) {}

  void Send(const Packet& packet, bool damaged = false);
  // The sequence number of the next acknowledgement that is no heartbeat. kIoError if it reports a failure.
  Task<Result<int64_t>> NextAck();

 private:
  HdfsClient* const client_;
  const std::unique_ptr<gateway::ByteStream> stream_;
  const int nodes_;
};

// Writes the bytes of a pattern (checkers/pattern.h) at the end of a file.
class HdfsWriter {
 public:
  HdfsWriter(HdfsClient* client, std::string path, uint64_t pattern)
      : client_(client), path_(std::move(path)), pattern_(pattern) {}

  // With `overwrite` it also creates missing parents.
  Task<Status> Create(uint64_t block_size, uint32_t replication = 3, bool overwrite = false);
  Task<Status> Append();
  // Followed by an hflush or an hsync.
  Task<Status> Write(uint64_t size, bool sync);
  Task<Status> Close();

  // Single steps, for tests that play the client themselves.
  Task<Status> AddBlock();
  Task<Status> UpdateBlock();
  Task<Status> UpdateLength();
  Task<Status> Complete();
  const hadoop::Block& block() const { return block_; }
  hadoop::Block& block() { return block_; }

  size_t gateway = 0;  // that gets the data; the next one after a failure
  size_t recoveries = 0;
  hadoop::LocatedBlock added;  // by the last AddBlock

 private:
  Task<Status> BeginBlock();
  Task<Status> EndBlock();
  Task<Status> AwaitAcks();
  Task<Status> SendAndAwait();
  const std::string& host() const { return client_->hosts[gateway % client_->hosts.size()]; }

  HdfsClient* const client_;
  const std::string path_;
  const uint64_t pattern_;
  hadoop::FileStatus file_;
  hadoop::Block block_;  // its length is what was acknowledged
  uint64_t sent_ = 0;    // of the block
  bool in_block_ = false;
  int64_t sequence_ = 0;
  std::deque<BlockPipeline::Packet> unacknowledged_;
  std::unique_ptr<BlockPipeline> pipeline_;
};

}  // namespace picket::sim
