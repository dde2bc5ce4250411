#include "client/gateway/console/message_json.h"

#include <fmt/format.h>
#include <google/protobuf/descriptor.h>
#include <charconv>

#include <cmath>
#include <string>

#include "common/base/ids.h"
#include "common/base/printable.h"

namespace picket::gateway {
namespace {

using google::protobuf::FieldDescriptor;

// Rounded to six digits, which keeps the responses short.
Json DoubleJson(double value) {
  if (!std::isfinite(value)) return nullptr;
  const std::string text = fmt::format("{:.6g}", value);
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

// Of a singular field, or of an element of a repeated message, fixed64 or string field.
Json ValueJson(const google::protobuf::Message& message, const FieldDescriptor* field, int index) {
  const google::protobuf::Reflection& fields = *message.GetReflection();
  const bool repeated = field->is_repeated();
  if (field->message_type() != nullptr) {
    return MessageJson(repeated ? fields.GetRepeatedMessage(message, field, index) : fields.GetMessage(message, field));
  }
  if (field->type() == FieldDescriptor::TYPE_FIXED64) {
    return ToHex(repeated ? fields.GetRepeatedUInt64(message, field, index) : fields.GetUInt64(message, field));
  }
  if (field->cpp_type() == FieldDescriptor::CPPTYPE_STRING) {
    const std::string text =
        repeated ? fields.GetRepeatedString(message, field, index) : fields.GetString(message, field);
    return field->type() == FieldDescriptor::TYPE_BYTES ? Printable(text) : text;
  }
  if (repeated) return nullptr;
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT64:
      return fields.GetInt64(message, field);
    case FieldDescriptor::CPPTYPE_UINT32:
      return fields.GetUInt32(message, field);
    case FieldDescriptor::CPPTYPE_UINT64:
      return fields.GetUInt64(message, field);
    case FieldDescriptor::CPPTYPE_BOOL:
      return fields.GetBool(message, field);
    case FieldDescriptor::CPPTYPE_ENUM:
      return fields.GetEnum(message, field)->name();
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return DoubleJson(fields.GetDouble(message, field));
    default:
      return nullptr;
  }
}

Json FieldJson(const google::protobuf::Message& message, const FieldDescriptor* field) {
  const google::protobuf::Reflection& fields = *message.GetReflection();
  if (field->is_repeated()) {
    Json array = Json::array();
    for (int i = 0; i < fields.FieldSize(message, field); ++i) array.push_back(ValueJson(message, field, i));
    return array;
  }
  // Protobuf gives each field that is declared `optional` a oneof of its own.
  const bool optional = field->containing_oneof() != field->real_containing_oneof();
  const bool nullable = optional || field->message_type() == message.GetDescriptor();
  return nullable && !fields.HasField(message, field) ? Json() : ValueJson(message, field, 0);
}

}  // namespace

Json MessageJson(const google::protobuf::Message& message) {
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  // An ordered object copies its members whenever it grows.
  Json::object_t members;
  members.reserve(static_cast<size_t>(type.field_count()));
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor* const field = type.field(i);
    const google::protobuf::Descriptor* const inner = field->message_type();
    if (inner != nullptr && inner->FindFieldByName("signature") != nullptr) continue;
    members.emplace_back(field->name(), FieldJson(message, field));
  }
  return members;
}

}  // namespace picket::gateway
