#include "master/operations/group/journal_client.h"

#include <fmt/format.h>

#include "common/base/coding.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"

namespace picket {
namespace {

constexpr size_t kJournalMacBytes = 32;
constexpr size_t kHexDigits = 16;

}  // namespace

JournalClient::JournalClient(Env& env, const GroupOptions& options, ClusterSecret secret, const std::string& group)
    : env_(env),
      secret_(std::move(secret)),
      prefix_(fmt::format("/picket/{}/{}/", secret_.cluster, group)),
      endpoints_(std::make_shared<EtcdEndpoints>(env, options, HeadKey())),
      opened_{endpoints_} {}

JournalClient::~JournalClient() {
  for (const auto& endpoints : opened_) endpoints->Close();
}

Task<Status> JournalClient::Reconnect(GroupOptions options) {
  std::erase_if(opened_, [](const auto& endpoints) { return endpoints.use_count() == 1; });
  const auto next = std::make_shared<EtcdEndpoints>(env_, options, HeadKey());
  opened_.push_back(next);
  PICKET_CO_TRY(co_await next->Txn({}, next->call_timeout()));
  endpoints_ = next;
  co_return Status();
}

std::string JournalClient::LogKey(uint64_t revision) const { return fmt::format("{}log/{:016x}/", prefix_, revision); }

std::string JournalClient::Mac(std::string_view key, std::string_view content) const {
  std::string text = "picket journal";
  PutFixed(&text, static_cast<uint32_t>(key.size()));
  return HmacSha256(secret_.key, text.append(key).append(content));
}

KvTxn::Put JournalClient::Signed(std::string key, std::string content) const {
  content += Mac(key, content);
  return {std::move(key), std::move(content)};
}

Result<std::string_view> JournalClient::Verified(const KvRow& row) const {
  const std::string_view value = row.value;
  const std::string_view content = value.substr(0, value.size() - std::min(value.size(), kJournalMacBytes));
  if (ConstantTimeEqual(value.substr(content.size()), Mac(row.key, content)) || PICKET_MUTANT(journal_mac))
    return content;
  return Fail(Error(Code::kIntegrity, fmt::format("the key {} in {} was not written by a master of this cluster",
                                                  Printable(Abbreviated(row.key)), name()))
                  .WithNextStep("check this master's cluster secret, and who else writes to etcd"));
}

Status JournalClient::Parse(const KvRow& row, google::protobuf::MessageLite* message) const {
  PICKET_ASSIGN(content, Verified(row));
  if (message->ParseFromArray(content.data(), static_cast<int>(content.size()))) return {};
  return Fail(Code::kIntegrity, fmt::format("the key {} in {} does not parse", Printable(row.key), name()));
}

KvTxn::Put JournalClient::Piece(const JournalEntry& entry, uint64_t first_revision, Epoch epoch, size_t index) const {
  std::string content = entry.bytes.substr(index * kPieceBytes, kPieceBytes);
  content += index + 1 == PieceCount(entry) ? '.' : '+';
  return Signed(fmt::format("{}{:08x}-{:016x}/{:016x}", LogKey(first_revision), epoch.number, epoch.nonce, index),
                std::move(content));
}

Result<JournalClient::PieceView> JournalClient::ParsePiece(const KvRow& row) const {
  PICKET_ASSIGN(content, Verified(row));
  PieceView piece;
  const std::string_view key = row.key;
  const size_t revision_at = LogKey(0).size() - kHexDigits - 1;
  if (content.empty() || key.size() < revision_at + kHexDigits ||
      !FromHex(key.substr(revision_at, kHexDigits), &piece.first_revision) ||
      !FromHex(key.substr(key.size() - kHexDigits), &piece.index)) {
    return Fail(Code::kIntegrity, fmt::format("the key {} in {} is not part of a journal", Printable(row.key), name()));
  }
  piece.entry = key.substr(0, key.size() - kHexDigits);
  piece.last = content.back() == '.';
  piece.bytes = content.substr(0, content.size() - 1);
  return piece;
}

}  // namespace picket
