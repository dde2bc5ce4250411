// A group's keys and values in etcd, and transactions that try every endpoint (docs/protocol/group.md).
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/identity/cluster_secret.h"
#include "master/metadata/store/journal.h"
#include "master/operations/group/etcd_endpoints.h"
#include "proto/group.pb.h"

namespace picket {

class JournalClient {
 public:
  static constexpr size_t kPieceBytes = 64 << 10;

  JournalClient(Env& env, const GroupOptions& options, ClusterSecret secret, const std::string& group);
  ~JournalClient();
  JournalClient(const JournalClient&) = delete;
  JournalClient& operator=(const JournalClient&) = delete;

  // The first answer of the group's etcd. The transaction may be applied several times, also after an error, which
  // names etcd and is kNoSpace or kUnavailable.
  Task<Result<KvTxnResult>> Txn(KvTxn txn, Nanos timeout) { return endpoints_->Txn(std::move(txn), timeout); }
  // Changes to the endpoints in `options` if one of them responds. Transactions in flight finish at the old ones.
  Task<Status> Reconnect(GroupOptions options);
  // These two are valid until the next suspension.
  EtcdEndpoints& endpoints() const { return *endpoints_; }
  const std::string& name() const { return endpoints_->name(); }  // "etcd at A, B, C"

  std::string SeatKey() const { return prefix_ + "seat"; }
  std::string HeadKey() const { return prefix_ + "head"; }
  std::string MemberKey(std::string_view address) const { return prefix_ + "members/" + std::string(address); }
  KvRange Members() const { return {MemberKey(""), prefix_ + "members0"}; }
  // Sorts before the pieces of the entry that begins with `revision`, and after those of all earlier entries.
  std::string LogKey(uint64_t revision) const;

  // A value is its content followed by an HMAC of key and content under the cluster secret.
  KvTxn::Put Signed(std::string key, std::string content) const;
  // kCorrupt if the HMAC does not fit.
  Result<std::string_view> Verified(const KvRow& row) const;
  Status Parse(const KvRow& row, google::protobuf::MessageLite* message) const;

  static size_t PieceCount(const JournalEntry& entry) { return (entry.bytes.size() + kPieceBytes - 1) / kPieceBytes; }
  KvTxn::Put Piece(const JournalEntry& entry, uint64_t first_revision, Epoch epoch, size_t index) const;
  struct PieceView {
    uint64_t first_revision = 0;
    uint64_t index = 0;
    bool last = false;
    std::string_view entry;  // the part of the key that all pieces of the entry share
    std::string_view bytes;  // within the row
  };
  Result<PieceView> ParsePiece(const KvRow& row) const;

 private:
  std::string Mac(std::string_view key, std::string_view content) const;

  Env& env_;
  const ClusterSecret secret_;
  const std::string prefix_;
  std::shared_ptr<EtcdEndpoints> endpoints_;
  std::vector<std::shared_ptr<EtcdEndpoints>> opened_;  // all that may have calls in flight
};

}  // namespace picket
