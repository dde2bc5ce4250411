#include "master/operations/audit/request_fields.h"

#include <fmt/format.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <array>

#include "common/base/ids.h"
#include "common/base/inode_path.h"
#include "common/base/mutation.h"
#include "master/metadata/namespace/namespace.h"

namespace picket {
namespace {

using google::protobuf::FieldDescriptor;

// clang-format off
constexpr auto kLoggedFields = std::to_array<std::string_view>({
    // What it is about.
    "action", "path", "to", "source", "name", "inode", "chunk", "chunks", "server", "subject", "master", "id",
    // How.
    "recursive", "skip_trash", "overwrite", "lock", "create", "force", "dry_run", "discard", "now", "give_up", "as_of",
    // New values.
    "mode", "owner", "group", "acl", "xattr", "length", "replication", "max_names", "max_bytes", "clear_names",
    "clear_bytes", "trash_retention_ms", "from_directory", "policy", "defaults", "schedule", "prune",
    // Security.
    "principal", "change", "serial", "renewer", "lifetime_ms", "all_users", "clear_payloads", "host", "roles", "count",
    "keep_tokens", "preview_import", "saved_authorities", "access_key_id", "comment",
    // Links and mounts.
    "special", "may_grow", "keep", "keep_replaced", "inodes", "attachment", "mount_point", "root", "mount_id",
    "mount_only", "closing",
    // Locks.
    "outside_token", "mark",
    // Volumes.
    "volume", "size", "shared", "source_volume", "source_snapshot",
    // Mirrors.
    "snapshot", "earlier", "setting", "changing", "stays_dormant",
    // S3.
    "key_scope", "canned_acl",
});
// clang-format on

struct RenamedField {
  std::string_view name;
  std::string_view key;
};
constexpr auto kRenamedFields = std::to_array<RenamedField>({{"from", "path"},
                                                             {"target", "path"},
                                                             {"under", "path"},
                                                             {"directory", "path"},
                                                             {"existing", "source"},
                                                             {"user", "target_user"},
                                                             {"address", "target_address"},
                                                             {"role", "target_role"},
                                                             {"number", "target_token"}});
constexpr auto kItemFields = std::to_array<RenamedField>(
    {{"paths", "path"}, {"names", "name"}, {"sources", "source"}, {"entries", "name"}, {"imports", "principal"}});

std::string_view KeyIn(const auto& table, const FieldDescriptor& field) {
  const auto found = std::ranges::find(table, field.name(), &RenamedField::name);
  return found == table.end() ? "" : found->key;
}

std::string_view ItemKeyOf(const FieldDescriptor& field) {
  return field.is_repeated() ? KeyIn(kItemFields, field) : "";
}

// Empty if the field is not logged.
std::string_view AuditKeyOf(const FieldDescriptor& field) {
  if (field.name() == "limit" && field.message_type() != nullptr) return "user_limit";  // elsewhere a page's size
  if (field.type() == FieldDescriptor::TYPE_BYTES && PICKET_MUTANT(audit_listed_fields)) return field.name();
  return std::ranges::count(kLoggedFields, field.name()) > 0 ? field.name() : KeyIn(kRenamedFields, field);
}

// Reflection::GetEnum would keep a descriptor for every unknown number that it is given.
std::string EnumText(const FieldDescriptor& field, int number) {
  const auto* const value = field.enum_type()->FindValueByNumber(number);
  return value != nullptr ? std::string(value->name()) : std::to_string(number);
}

// Not ShortDebugString, whose text has a random prefix in newer versions of Protobuf.
std::string MessageText(const google::protobuf::Message& message) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  if (printer.PrintToString(message, &text) && text.ends_with(' ')) text.pop_back();
  return text;
}

std::string ElementText(const google::protobuf::Message& message, const FieldDescriptor* field, int index) {
  const auto& values = *message.GetReflection();
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_STRING:
      return values.GetRepeatedString(message, field, index);
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return MessageText(values.GetRepeatedMessage(message, field, index));
    case FieldDescriptor::CPPTYPE_UINT64:
      return ToHex(values.GetRepeatedUInt64(message, field, index));
    case FieldDescriptor::CPPTYPE_ENUM:
      return EnumText(*field, values.GetRepeatedEnumValue(message, field, index));
    default:
      return "";
  }
}

// Empty if the inode has no name.
std::string AbsolutePathOf(const Namespace* names, const InodePath& given) {
  if (names == nullptr || PICKET_MUTANT(audit_absolute_paths)) return "";
  const std::optional<Path> path = names->PathOf(InodeId(given.inode)).value_or(std::nullopt);
  if (!path) return "";
  return path->is_root() && !given.below.empty() ? std::string(given.below) : path->ToString().append(given.below);
}

// An inode's ID would tell nothing once it is deleted.
void DescribeText(std::string_view key, std::string_view text, const Namespace* names, AuditFields* out) {
  std::string absolute;
  if (key == "path" || key == "to" || key == "source") {
    const auto given = ParseInodePath(text, text.starts_with(kAtPathPrefix) ? kAtPathPrefix : kInodePathPrefix);
    if (given) absolute = AbsolutePathOf(names, *given);
  }
  out->Text(key, absolute.empty() ? text : absolute);
}

void DescribeValue(const google::protobuf::Message& message, const FieldDescriptor* field, std::string_view key,
                   const Namespace* names, AuditFields* out) {
  const auto& values = *message.GetReflection();
  std::string scratch;
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_STRING:
      DescribeText(key, values.GetStringReference(message, field, &scratch), names, out);
      break;
    case FieldDescriptor::CPPTYPE_MESSAGE:
      out->Text(key, MessageText(values.GetMessage(message, field)));
      break;
    case FieldDescriptor::CPPTYPE_ENUM:
      out->Text(key, EnumText(*field, values.GetEnumValue(message, field)));
      break;
    case FieldDescriptor::CPPTYPE_BOOL:
      out->Flag(key, values.GetBool(message, field));
      break;
    case FieldDescriptor::CPPTYPE_UINT32: {
      const uint32_t value = values.GetUInt32(message, field);
      key == "mode" ? out->Text(key, fmt::format("{:04o}", value)) : out->Number(key, value);
      break;
    }
    case FieldDescriptor::CPPTYPE_UINT64: {
      const uint64_t value = values.GetUInt64(message, field);
      field->type() == FieldDescriptor::TYPE_FIXED64 ? out->Text(key, ToHex(value)) : out->Number(key, value);
      break;
    }
    default:
      break;
  }
}

}  // namespace

RequestFields::RequestFields(const google::protobuf::Descriptor& type)
    : path_(type.FindFieldByName("path")), inode_(type.FindFieldByName("inode")) {
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& field = *type.field(i);
    if (const std::string_view key = ItemKeyOf(field); !key.empty()) items_ = {&field, key};
    const std::string_view key = AuditKeyOf(field);
    if (key.empty()) continue;
    fields_.push_back({&field, key});
    if (field.message_type() != nullptr &&
        (key == "create" || key == "xattr" || key == "name" || key == "defaults" || key == "closing")) {
      fields_.back().inner = RequestFields(*field.message_type()).fields_;
    }
  }
}

bool RequestFields::IsLogged(const FieldDescriptor& field) {
  return !AuditKeyOf(field).empty() || !ItemKeyOf(field).empty();
}

void RequestFields::Describe(const google::protobuf::Message& request, const Namespace* names, AuditFields* out) const {
  const auto& values = *request.GetReflection();
  if (path_ != nullptr && inode_ != nullptr && !values.HasField(request, path_) && values.HasField(request, inode_)) {
    out->Text("path", AbsolutePathOf(names, {values.GetUInt64(request, inode_), ""}));
  }
  Describe(request, fields_, names, out);
}

void RequestFields::Describe(const google::protobuf::Message& message, const std::vector<Field>& fields,
                             const Namespace* names, AuditFields* out) {
  const auto& values = *message.GetReflection();
  for (const auto& [field, key, inner] : fields) {
    if (field->is_repeated()) {
      std::string text;
      for (int i = 0; i < values.FieldSize(message, field) && text.size() <= AuditFields::kMaxTextBytes; ++i) {
        text += (i == 0 ? "" : ",") + ElementText(message, field, i);
      }
      out->Text(key, text);
    } else if (!inner.empty()) {
      Describe(values.GetMessage(message, field), inner, names, out);
    } else if (key == "action" || values.HasField(message, field)) {
      DescribeValue(message, field, key, names, out);
    }
  }
}

int RequestFields::CountItems(const google::protobuf::Message& request) const {
  return items_.descriptor == nullptr ? 0 : request.GetReflection()->FieldSize(request, items_.descriptor);
}

void RequestFields::DescribeItem(const google::protobuf::Message& request, int index, const Namespace* names,
                                 AuditFields* out) const {
  DescribeText(items_.key, ElementText(request, items_.descriptor, index), names, out);
}

}  // namespace picket
