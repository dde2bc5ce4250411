#include "tests/fuzz/messages.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>

#include "proto/acl.pb.h"
#include "proto/attachment_records.pb.h"
#include "proto/attachments.pb.h"
#include "proto/buckets.pb.h"
#include "proto/chunkserver_master.pb.h"
#include "proto/client_master.pb.h"
#include "proto/cluster_status.pb.h"
#include "proto/coding.pb.h"
#include "proto/data.pb.h"
#include "proto/delegation.pb.h"
#include "proto/disks.pb.h"
#include "proto/events.pb.h"
#include "proto/explain.pb.h"
#include "proto/archive.pb.h"
#include "proto/fragments.pb.h"
#include "proto/fsck.pb.h"
#include "proto/gateways.pb.h"
#include "proto/group.pb.h"
#include "proto/guards.pb.h"
#include "proto/links.pb.h"
#include "proto/load.pb.h"
#include "proto/machines.pb.h"
#include "proto/many_names.pb.h"
#include "proto/metadata_backup.pb.h"
#include "proto/metadata_scrub_record.pb.h"
#include "proto/mirrors.pb.h"
#include "proto/name_leases.pb.h"
#include "proto/objects.pb.h"
#include "proto/operations.pb.h"
#include "proto/put.pb.h"
#include "proto/quarantine.pb.h"
#include "proto/quota.pb.h"
#include "proto/records.pb.h"
#include "proto/repair.pb.h"
#include "proto/scrub.pb.h"
#include "proto/scrub_record.pb.h"
#include "proto/security.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/streams.pb.h"
#include "proto/trees.pb.h"
#include "proto/volumes.pb.h"
#include "proto/watch.pb.h"
#include "proto/whole_file.pb.h"
#include "proto/xattr.pb.h"

namespace picket::fuzz {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::FileDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

constexpr int kDepthMax = 4;
constexpr int kRepeatsMax = 2000;
constexpr uint64_t kEdges[] = {0,
                               1,
                               2,
                               63,
                               64,
                               65'535,
                               65'536,
                               1 << 20,
                               (1 << 20) + 1,
                               1 << 26,
                               INT32_MAX,
                               UINT32_MAX,
                               uint64_t{1} << 32,
                               INT64_MAX,
                               uint64_t{1} << 63,
                               UINT64_MAX - 1,
                               UINT64_MAX};

// "READ_REPLICA" → "ReadReplica"; methods whose message has another name.
std::string MessageName(proto::Method method) {
  if (method == proto::OPEN_FILE) return "Open";
  if (method == proto::RESERVE_FILE) return "Create";
  if (method == proto::TEST_LOCK) return "LockRange";
  if (method == proto::APPEND_RECORDS) return "AppendRecord";
  if (method == proto::ENROL || method == proto::ENROL_BY_SECRET || method == proto::ENABLE_SECURITY ||
      method == proto::RENEW_CERTIFICATE) {
    return "Certificate";
  }
  std::string name;
  bool upper = true;
  for (const char c : proto::Method_Name(method)) {
    if (c != '_') name.push_back(upper ? c : static_cast<char>(c | 0x20));
    upper = c == '_';
  }
  return name;
}

void SetNumber(Message* message, const FieldDescriptor* field, bool add, uint64_t n) {
  const Reflection* r = message->GetReflection();
#define PICKET_SET(Type, value) return add ? r->Add##Type(message, field, value) : r->Set##Type(message, field, value)
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      PICKET_SET(Int32, static_cast<int32_t>(n));
    case FieldDescriptor::CPPTYPE_INT64:
      PICKET_SET(Int64, static_cast<int64_t>(n));
    case FieldDescriptor::CPPTYPE_UINT32:
      PICKET_SET(UInt32, static_cast<uint32_t>(n));
    case FieldDescriptor::CPPTYPE_UINT64:
      PICKET_SET(UInt64, n);
    case FieldDescriptor::CPPTYPE_BOOL:
      PICKET_SET(Bool, n % 2 == 1);
    case FieldDescriptor::CPPTYPE_ENUM:
      PICKET_SET(EnumValue, static_cast<int>(n));
    case FieldDescriptor::CPPTYPE_DOUBLE:
      PICKET_SET(Double, static_cast<double>(n));
    case FieldDescriptor::CPPTYPE_FLOAT:
      PICKET_SET(Float, static_cast<float>(n));
    default:
      break;
  }
#undef PICKET_SET
}

void SetOrAdd(Message* message, const FieldDescriptor* field, bool add, Choices& choices, const Values& values) {
  const Reflection* r = message->GetReflection();
  if (field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
    Message* within = add ? r->AddMessage(message, field) : r->MutableMessage(message, field);
    if (choices.Below(2) == 1) Change(within, choices, values);
  } else if (field->cpp_type() == FieldDescriptor::CPPTYPE_STRING) {
    std::string text = values.Text(choices);
    add ? r->AddString(message, field, std::move(text)) : r->SetString(message, field, std::move(text));
  } else {
    SetNumber(message, field, add, values.Number(choices));
  }
}

void ChangeRepeated(Message* message, const FieldDescriptor* field, Choices& choices, const Values& values, int depth);

void ChangeAt(Message* message, Choices& choices, const Values& values, int depth) {
  const Descriptor* type = message->GetDescriptor();
  if (type->field_count() == 0) return;
  const Reflection* r = message->GetReflection();
  const FieldDescriptor* field = type->field(static_cast<int>(choices.Below(static_cast<size_t>(type->field_count()))));
  if (field->is_repeated()) return ChangeRepeated(message, field, choices, values, depth);
  const bool is_message = field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE;
  if (is_message && r->HasField(*message, field) && depth < kDepthMax && choices.Below(4) != 0) {
    return ChangeAt(r->MutableMessage(message, field), choices, values, depth + 1);
  }
  if (choices.Below(4) == 0) return r->ClearField(message, field);
  SetOrAdd(message, field, false, choices, values);
}

void ChangeRepeated(Message* message, const FieldDescriptor* field, Choices& choices, const Values& values, int depth) {
  const Reflection* r = message->GetReflection();
  const int size = r->FieldSize(*message, field);
  switch (choices.Below(6)) {
    case 0:
      return r->ClearField(message, field);
    case 1:
      if (size > 0) r->RemoveLast(message, field);
      return;
    case 2:
      if (size > 1) r->SwapElements(message, field, 0, size - 1);
      return;
    case 3: {  // far more than anybody sends
      std::string same(1, static_cast<char>(choices.Byte()));
      for (int i = size; i < kRepeatsMax; ++i) {
        Choices few(same);
        SetOrAdd(message, field, true, few, values);
      }
      return;
    }
    case 4:
      if (size > 0 && field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE && depth < kDepthMax) {
        const int at = static_cast<int>(choices.Below(static_cast<size_t>(size)));
        return ChangeAt(r->MutableRepeatedMessage(message, field, at), choices, values, depth + 1);
      }
      [[fallthrough]];
    default:
      SetOrAdd(message, field, true, choices, values);
  }
}

}  // namespace

const std::vector<const FileDescriptor*>& Files() {
  // Named one by one: what nobody names is not linked.
  static const std::vector<const FileDescriptor*> all = {
      record::LogEntry::descriptor()->file(),
      record::MetadataScrub::descriptor()->file(),
      record::Scrub::descriptor()->file(),
      proto::ArchiveFrame::descriptor()->file(),
      proto::Error::descriptor()->file(),
      proto::RpcHeader::descriptor()->file(),
      proto::StatRequest::descriptor()->file(),
      proto::NameLeaseRequest::descriptor()->file(),
      proto::HeartbeatRequest::descriptor()->file(),
      proto::SealRequest::descriptor()->file(),
      proto::PutChunkRequest::descriptor()->file(),
      proto::QuarantineRequest::descriptor()->file(),
      proto::RepairStatusRequest::descriptor()->file(),
      proto::FsckRequest::descriptor()->file(),
      proto::ExplainRequest::descriptor()->file(),
      proto::ServerAdminRequest::descriptor()->file(),
      proto::ScrubRequest::descriptor()->file(),
      proto::ManageDisksRequest::descriptor()->file(),
      proto::MetadataBackupRequest::descriptor()->file(),
      proto::QuotaRequest::descriptor()->file(),
      proto::XattrRequest::descriptor()->file(),
      proto::ListKeysRequest::descriptor()->file(),
      proto::AclRequest::descriptor()->file(),
      proto::SnapshotRequest::descriptor()->file(),
      proto::StatManyRequest::descriptor()->file(),
      proto::CommitFileRequest::descriptor()->file(),
      proto::CopyFileRequest::descriptor()->file(),
      proto::DelegationRequest::descriptor()->file(),
      proto::EventsRequest::descriptor()->file(),
      proto::ClusterStatusRequest::descriptor()->file(),
      proto::JoinClusterRequest::descriptor()->file(),
      proto::TakeOverRequest::descriptor()->file(),
      proto::WatchRequest::descriptor()->file(),
      proto::VolumeRequest::descriptor()->file(),
      proto::GatewaysRequest::descriptor()->file(),
      proto::FailoverRequest::descriptor()->file(),
      proto::CertificateRequest::descriptor()->file(),
      proto::LinkRequest::descriptor()->file(),
      proto::AttachRequest::descriptor()->file(),
      proto::FileStatus::descriptor()->file(),
      proto::CodingRequest::descriptor()->file(),
      proto::BuildFragmentRequest::descriptor()->file(),
      proto::GuardRequest::descriptor()->file(),
      proto::UserLimitRequest::descriptor()->file(),
      proto::MirrorRequest::descriptor()->file(),
      proto::BucketRequest::descriptor()->file(),
      proto::CorsConfiguration::descriptor()->file(),
      proto::Lifecycle::descriptor()->file(),
      record::Attachment::descriptor()->file(),
  };
  return all;
}

std::unique_ptr<Message> RequestOf(proto::Method method) {
  (void)Files();
  const std::string name = "picket.proto." + MessageName(method) + "Request";
  const Descriptor* type = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(name);
  if (type == nullptr) return nullptr;
  return std::unique_ptr<Message>(google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
}

std::vector<proto::Method> Methods() {
  std::vector<proto::Method> methods;
  for (int i = 0; i < proto::Method_descriptor()->value_count(); ++i) {
    const auto method = static_cast<proto::Method>(proto::Method_descriptor()->value(i)->number());
    if (RequestOf(method) != nullptr) methods.push_back(method);
  }
  return methods;
}

void Values::Take(const Message& message) {
  const Reflection* r = message.GetReflection();
  std::vector<const FieldDescriptor*> set;
  r->ListFields(message, &set);
  auto number = [this](uint64_t n) {
    if (numbers_.size() < kMax && std::find(numbers_.begin(), numbers_.end(), n) == numbers_.end())
      numbers_.push_back(n);
  };
  auto text = [this](std::string t) {
    if (texts_.size() < kMax && std::find(texts_.begin(), texts_.end(), t) == texts_.end())
      texts_.push_back(std::move(t));
  };
  for (const FieldDescriptor* field : set) {
    const int size = field->is_repeated() ? r->FieldSize(message, field) : 1;
    for (int i = 0; i < size; ++i) {
      const bool many = field->is_repeated();
      switch (field->cpp_type()) {
        case FieldDescriptor::CPPTYPE_UINT64:
          number(many ? r->GetRepeatedUInt64(message, field, i) : r->GetUInt64(message, field));
          break;
        case FieldDescriptor::CPPTYPE_UINT32:
          number(many ? r->GetRepeatedUInt32(message, field, i) : r->GetUInt32(message, field));
          break;
        case FieldDescriptor::CPPTYPE_STRING:
          text(many ? r->GetRepeatedString(message, field, i) : r->GetString(message, field));
          break;
        case FieldDescriptor::CPPTYPE_MESSAGE:
          Take(many ? r->GetRepeatedMessage(message, field, i) : r->GetMessage(message, field));
          break;
        default:
          break;
      }
    }
  }
}

uint64_t Values::Number(Choices& choices) const {
  const size_t how = choices.Below(8);
  if (how == 0) return choices.Number();
  if (how == 1 || numbers_.empty()) return kEdges[choices.Below(std::size(kEdges))];
  const uint64_t known = numbers_[choices.Below(numbers_.size())];
  if (how == 2) return known + 1;
  if (how == 3) return known - 1;
  return how == 4 ? known + (uint64_t{1} << 32) : known;
}

std::string Values::Text(Choices& choices) const {
  switch (choices.Below(6)) {
    case 0:
      return std::string(choices.Bytes(choices.Below(64)));
    case 1:
      return std::string(choices.Below(4) * 40'000, static_cast<char>(choices.Byte()));
    case 2:
      return "/" + std::string(choices.Bytes(choices.Below(32)));
    default:
      break;
  }
  return texts_.empty() ? "" : texts_[choices.Below(texts_.size())];
}

void Change(Message* message, Choices& choices, const Values& values) { ChangeAt(message, choices, values, 0); }

}  // namespace picket::fuzz
