#include "master/metadata/namespace/request_preloader.h"

#include <algorithm>
#include <array>
#include <memory>
#include <vector>

#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "master/metadata/namespace/tree_rows.h"
#include "master/metadata/store/keys.h"
#include "proto/quota.pb.h"

namespace picket {
namespace {

// Renewals must not wait, and the others load their own rows.
constexpr std::array kNotPreloaded{proto::RENEW,         proto::RENEW_HOLDER,     proto::RENEW_ATTACHMENT,
                                   proto::REFRESH_TOKEN, proto::OPEN_FILE_REPORT, proto::STAT,
                                   proto::STAT_MANY,     proto::ACCESS,           proto::LIST,
                                   proto::LIST_KEYS,     proto::GET_FILE,         proto::NAME_LEASE};
constexpr auto kPathFields = std::to_array<std::string_view>(
    {"path", "paths", "from", "to", "source", "sources", "target", "existing", "under", "directory"});

// Reads what one request names, and ignores the results.
class RequestRows {
 public:
  using Message = google::protobuf::Message;
  using Field = google::protobuf::FieldDescriptor;

  RequestRows(const Namespace& names, AnswerTable& answers) : names_(names), answers_(answers) {}

  void TouchRequest(const Message& request) {
    const Field* const field = request.GetDescriptor()->FindFieldByName("caller");
    if (field == nullptr || field->message_type() != proto::Caller::descriptor()) return;
    caller_ = static_cast<const proto::Caller*>(&request.GetReflection()->GetMessage(request, field));
    changes_ = request.GetDescriptor()->FindFieldByName("mutation") != nullptr;
    Touch(request);
    if (!names_.quotas().all().empty()) TouchMovedTree(request);
    const bool sets_quota = request.GetDescriptor() == proto::QuotaRequest::descriptor() &&
                            static_cast<const proto::QuotaRequest&>(request).action() == proto::QuotaRequest::SET;
    if (sets_quota && target_ && !names_.quotas().all().contains(target_)) {
      TouchTree(names_.store(), target_, "", Quotas::kCountedAtOnce);
    }
  }

 private:
  static constexpr uint64_t kMaxWork = 8192;  // rows and fields

  void Touch(const Message& message) {
    if (message.GetDescriptor() == proto::Caller::descriptor()) return;
    if (message.GetDescriptor() == proto::MutationId::descriptor()) {
      return answers_.TouchRows(static_cast<const proto::MutationId&>(message));
    }
    std::vector<const Field*> fields;
    message.GetReflection()->ListFields(message, &fields);
    for (const Field* const field : fields) {
      const int count = field->is_repeated() ? message.GetReflection()->FieldSize(message, field) : 1;
      for (int i = 0; i < count && rows_touched + ++fields_seen_ < end_; ++i) TouchField(message, field, i);
    }
  }

  void TouchField(const Message& message, const Field* field, int index) {
    const auto& values = *message.GetReflection();
    const bool repeated = field->is_repeated();
    const std::string_view name = field->name();
    const auto text = [&] {
      return repeated ? values.GetRepeatedString(message, field, index) : values.GetString(message, field);
    };
    if (field->cpp_type() == Field::CPPTYPE_MESSAGE) {
      Touch(repeated ? values.GetRepeatedMessage(message, field, index) : values.GetMessage(message, field));
    } else if (field->cpp_type() == Field::CPPTYPE_STRING) {
      if (std::ranges::count(kPathFields, name) > 0) TouchPath(text());
      if (name == "names" && target_) std::ignore = names_.Lookup(target_, text());
    } else if (field->cpp_type() == Field::CPPTYPE_UINT64 && !repeated) {
      const uint64_t id = values.GetUInt64(message, field);
      if (name == "chunk") TouchChunk(ChunkId(id));
      if (name != "inode") return;
      if (const auto entry = names_.Get(InodeId(id))) TouchEntry(*entry);
    }
  }

  void TouchPath(const std::string& path) {
    const Purpose purpose = path.contains(kSnapshotsName) ? Purpose::kRead : Purpose::kExempt;
    const auto at = names_.Resolve(caller_, path, purpose, Reveals::kNothing);
    if (!at) return;
    target_ = at->id;
    if (at->directory) TouchAncestors(at->directory->id);
    if (at->directory && purpose != Purpose::kRead) {
      TouchImages(keys::Inode(at->directory->id));
      TouchImages(keys::Dentry(at->directory->id, at->path.name()));
    }
    if (at->target) TouchEntry(*at->target);
  }

  // The batch's hook asks this of each row that it changes.
  void TouchImages(const std::string& key) {
    if (changes_) std::ignore = names_.snapshots().ShowsNow(key);
  }

  // Quotas count a tree that moves between them, or into the trash.
  void TouchMovedTree(const Message& request) {
    const std::string* from = nullptr;
    Result<std::vector<InodeId>> entered;
    if (request.GetDescriptor() == proto::RenameRequest::descriptor()) {
      const auto& rename = static_cast<const proto::RenameRequest&>(request);
      const auto to = names_.Resolve(caller_, rename.to(), Purpose::kExempt, Reveals::kNothing);
      if (!to || !to->directory) return;
      from = &rename.from();
      entered = names_.quotas().Covering(to->directory->id);
    } else if (request.GetDescriptor() == proto::DeleteRequest::descriptor()) {
      const auto& removal = static_cast<const proto::DeleteRequest&>(request);
      if (removal.recursive() && !removal.skip_trash()) from = &removal.path();
    }
    if (from == nullptr || !entered) return;
    const auto tree = TargetOf(names_.Resolve(caller_, *from, Purpose::kExempt, Reveals::kNothing));
    if (!tree || !tree->is_directory() || names_.quotas().all().contains(tree->id)) return;
    const auto left = names_.quotas().Covering(tree->id);
    if (left && *left != *entered) TouchTree(names_.store(), tree->id, "", Quotas::kCountedAtOnce);
  }

  // Quotas and inherited settings need their inodes.
  void TouchAncestors(InodeId directory) {
    if (directory && std::exchange(directory_, directory) != directory) std::ignore = names_.PathOf(directory);
  }

  void TouchEntry(const Entry& entry) {
    TouchAncestors(Namespace::ParentId(entry.inode));
    if (changes_ && entry.as_of == kNow && entry.inode.other_names_size() < LinkPaths::kFewNames) {
      for (const record::Inode::Name& other : entry.inode.other_names()) TouchAncestors(InodeId(other.parent()));
      TouchImages(keys::Inode(entry.id));
    }
    if (entry.inode.has_xattrs()) std::ignore = names_.store().View(keys::Xattrs(entry.id));
    if (entry.inode.chunk_count() == 0) return;
    const auto last = names_.store().Get(keys::FileChunk(entry.id, entry.inode.chunk_count() - 1));
    if (last && *last) TouchChunk(ChunkId(keys::DecodeU64(**last)));
  }

  void TouchChunk(ChunkId id) { std::ignore = names_.store().View(keys::Chunk(id)); }

  const Namespace& names_;
  AnswerTable& answers_;
  const proto::Caller* caller_ = nullptr;
  bool changes_ = false;
  InodeId target_;     // of the last path
  InodeId directory_;  // whose ancestors were read last
  uint64_t fields_seen_ = 0;
  const uint64_t end_ = rows_touched + kMaxWork;
};

Task<> LoadRequestRows(const Namespace* names, AnswerTable* answers, std::unique_ptr<RequestRows::Message> request,
                       Deadline deadline) {
  co_await names->store().ReadWithoutWaiting([&] { RequestRows(*names, *answers).TouchRequest(*request); }, &deadline);
}

}  // namespace

RpcServer::Preloader PreloadRequests(const Namespace* names, AnswerTable* answers) {
  return [names, answers](const RpcRequest& request) -> std::optional<Task<>> {
    MetaStore& store = names->store();
    if (!store.ReadsAreSlow() || !request.message || std::ranges::count(kNotPreloaded, request.method) > 0 ||
        PICKET_MUTANT(requests_preloaded) ||
        store.TryWithoutWaiting([&] { RequestRows(*names, *answers).TouchRequest(*request.message); })) {
      return std::nullopt;
    }
    std::unique_ptr<RequestRows::Message> copy(request.message->New());
    copy->CopyFrom(*request.message);
    return LoadRequestRows(names, answers, std::move(copy), request.deadline);
  };
}

}  // namespace picket
