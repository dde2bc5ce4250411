#include "client/gateway/console/message_json.h"

#include <fmt/format.h>
#include <google/protobuf/descriptor.h>

#include <cmath>

#include "client/gateway/webhdfs/json.h"
#include "common/base/ids.h"
#include "common/base/printable.h"

namespace picket::gateway {
namespace {

using google::protobuf::FieldDescriptor;

void AppendMessageJson(const google::protobuf::Message& message, std::string* out);

// Of a singular field that is no message, or of an element of a repeated fixed64 or string field.
std::string ScalarJson(const google::protobuf::Message& message, const FieldDescriptor* field, int index) {
  const google::protobuf::Reflection& fields = *message.GetReflection();
  const bool repeated = field->is_repeated();
  if (field->type() == FieldDescriptor::TYPE_FIXED64) {
    return '"' + ToHex(repeated ? fields.GetRepeatedUInt64(message, field, index) : fields.GetUInt64(message, field)) +
           '"';
  }
  if (field->cpp_type() == FieldDescriptor::CPPTYPE_STRING) {
    const std::string text =
        repeated ? fields.GetRepeatedString(message, field, index) : fields.GetString(message, field);
    return JsonString(field->type() == FieldDescriptor::TYPE_BYTES ? Printable(text) : text);
  }
  if (repeated) return "null";
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT64:
      return std::to_string(fields.GetInt64(message, field));
    case FieldDescriptor::CPPTYPE_UINT32:
      return std::to_string(fields.GetUInt32(message, field));
    case FieldDescriptor::CPPTYPE_UINT64:
      return std::to_string(fields.GetUInt64(message, field));
    case FieldDescriptor::CPPTYPE_BOOL:
      return fields.GetBool(message, field) ? "true" : "false";
    case FieldDescriptor::CPPTYPE_ENUM:
      return JsonString(fields.GetEnum(message, field)->name());
    case FieldDescriptor::CPPTYPE_DOUBLE: {
      const double value = fields.GetDouble(message, field);
      return std::isfinite(value) ? fmt::format("{:.6g}", value) : "null";
    }
    default:
      return "null";
  }
}

void AppendFieldJson(const google::protobuf::Message& message, const FieldDescriptor* field, std::string* out) {
  const google::protobuf::Reflection& fields = *message.GetReflection();
  const bool repeated = field->is_repeated();
  // Protobuf gives each field that is declared `optional` a oneof of its own.
  const bool optional = field->containing_oneof() != field->real_containing_oneof();
  const bool nullable = optional || field->message_type() == message.GetDescriptor();
  if (nullable && !repeated && !fields.HasField(message, field)) {
    *out += "null";
    return;
  }
  if (repeated) *out += '[';
  const int count = repeated ? fields.FieldSize(message, field) : 1;
  for (int i = 0; i < count; ++i) {
    if (i > 0) *out += ',';
    if (field->message_type() == nullptr) {
      *out += ScalarJson(message, field, i);
    } else if (repeated) {
      AppendMessageJson(fields.GetRepeatedMessage(message, field, i), out);
    } else {
      AppendMessageJson(fields.GetMessage(message, field), out);
    }
  }
  if (repeated) *out += ']';
}

void AppendMessageJson(const google::protobuf::Message& message, std::string* out) {
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  *out += '{';
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor* const field = type.field(i);
    const google::protobuf::Descriptor* const inner = field->message_type();
    if (inner != nullptr && inner->FindFieldByName("signature") != nullptr) continue;
    out->append(out->back() == '{' ? "\"" : ",\"").append(field->name()).append("\":");
    AppendFieldJson(message, field, out);
  }
  *out += '}';
}

}  // namespace

std::string MessageJson(const google::protobuf::Message& message) {
  std::string json;
  AppendMessageJson(message, &json);
  return json;
}

}  // namespace picket::gateway
