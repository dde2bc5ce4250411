// What the front ends of a gateway share on one event loop.
//
// State that one connection leaves for another is kept by the first loop. The others reach it by a message
// (loops/other_loop.h), or are sent a copy.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/core/file_system.h"
#include "client/core/users.h"
#include "client/gateway/base/admission.h"
#include "client/gateway/base/background_md5.h"
#include "client/gateway/base/options.h"
#include "client/gateway/base/refusal_log.h"
#include "client/gateway/base/request_watch.h"
#include "client/gateway/base/roster.h"
#include "client/gateway/base/stream_pool.h"

namespace picket::gateway {

class Authenticator;
class Connections;
class PendingPeers;
namespace s3 {
struct BucketRuleCache;
}  // namespace s3

struct Counters {
  struct Requests {
    uint64_t total = 0;
    uint64_t failed = 0;
  };
  // By protocol and operation. Both are literals, so a client cannot add labels.
  std::map<std::pair<std::string_view, std::string_view>, Requests> requests;
  uint64_t bytes_read = 0;
  uint64_t bytes_relayed = 0;  // of those
  uint64_t bytes_written = 0;
  uint64_t fenced_writes = 0;
  std::map<std::string_view, uint64_t> failed_authentications;  // by protocol
  size_t streams = 0;

  void Count(std::string_view protocol, std::string_view operation, bool succeeded) {
    Requests& counted = requests[{protocol, operation}];
    ++counted.total;
    counted.failed += succeeded ? 0 : 1;
  }
  // Adds those of another loop.
  void Add(const Counters& other);
};

// The least memory that a stream needs, in KiB.
enum class StreamKind : uint16_t {
  kWatch = 64,
  kDownload = 1280,  // one piece, and its headers and checksums
  kUpload = 2816,    // a packet that is being sent, one that is being filled, and what is read from the client
  kLarge = 8192,     // a copy, or an XML document and its parsed form
};

struct Context {
  Context(Env& environment, Options settings) : env(environment), options(std::move(settings)) {}

  // A transfer of file content counts against max_streams and memory_budget for as long as this is held.
  struct StreamEnd {
    void operator()(Context* context) const;
    StreamPool* pool;
    std::shared_ptr<StreamPool::User> user;
    StreamKind kind;
  };
  using StreamSlot = std::unique_ptr<Context, StreamEnd>;
  // It may wait for one.
  Task<Result<StreamSlot>> BeginStream(std::string user, StreamKind kind);
  // Every reader and writer of a stream needs its own.
  ReserveBuffers FurtherBuffers() const { return first().streams.FurtherBuffers(); }
  static constexpr uint64_t kReadAheadBytes = 4 << 20;  // of a stream
  // A range of a file, with the read-ahead that one stream may use.
  PieceStream ReadRange(FileSystem& fs, const proto::FileStatus& file, PieceStream::Range range) const;

  Context& first() const { return *loops.front(); }

  Env& env;
  const Options options;
  std::vector<Context*> loops{this};  // of the gateway, in the same order in each; constant once it has started
  Admission admission{env, options};
  // Used only through As. A restart of the master is waited out, also by the first call.
  const FileSystem client{env,
                          {.master = options.master,
                           .connect_timeout = options.operation_timeout,
                           .operation_timeout = options.operation_timeout,
                           .local_host = options.host}};
  Users users{env, options.secure(), options.groups_of};
  StreamPool streams{env, options.max_streams, options.memory_budget};
  Roster roster{env, options, &streams};
  RequestWatch requests{env, client};
  // These four are set by Gateway.
  std::vector<std::string> s3_certified_names;  // when the S3 port started
  std::shared_ptr<Authenticator> authenticator;
  std::shared_ptr<PendingPeers> pending_peers;
  Connections* connections = nullptr;
  std::shared_ptr<s3::BucketRuleCache> bucket_rules;  // made on first use
  std::multiset<std::string> watchers;                // the user of each waiting op=WATCH
  Counters counters;
  RefusalLog refusals{env};
  BackgroundMd5::Queue md5_queue{env};

  // Used only in the first loop's Context.
  AuditLog audit{env, options.audit};
  NewestRevision newest;
};

}  // namespace picket::gateway
