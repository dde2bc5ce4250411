#include "common/rpc/error_proto.h"

#include "common/base/printable.h"

namespace picket {
namespace {

// Protobuf refuses to parse a message with an invalid string, and the caller would lose the whole error.
std::string ErrorText(std::string_view text) { return AbbreviatedMessage(WithValidUtf8(text), kMaxErrorTextBytes); }

ErrorDetail DetailNumbered(uint32_t number) {
  return number <= UINT8_MAX ? static_cast<ErrorDetail>(number) : ErrorDetail::kNone;
}

// Release 0.6.0 sends these two errors under other codes, and FromProto restores them.
Code WireCodeOf(const Error& error) {
  if (error.detail == ErrorDetail::kSpecialFile) return Code::kPermissionDenied;
  return error.code == Code::kNotActive ? Code::kUnavailable : error.code;
}

}  // namespace

void ToProto(const Error& from, proto::Error* to) {
  to->set_not_active(from.code == Code::kNotActive);
  to->set_code(static_cast<uint32_t>(WireCodeOf(from)));
  to->set_message(ErrorText(from.message));
  to->set_detail(static_cast<uint32_t>(from.detail));
  to->set_subdetail(static_cast<uint32_t>(from.subdetail));
  to->set_token(from.token);
  to->set_mark(from.mark);
  to->set_holder(ErrorText(from.holder));
  to->set_server(from.server);
  to->set_next_step(ErrorText(from.next_step));
  to->set_retry_after_ms(from.retry_after_ms);
}

Error FromProto(const proto::Error& from) {
  Error e(static_cast<Code>(from.code()), ErrorText(from.message()));
  // A peer of another release may know codes that we do not; an error must never read as success.
  if (from.code() > UINT16_MAX || e.code == Code::kOk || CodeName(e.code) == "UNKNOWN") {
    e.code = Code::kInternal;
    e.message = "error code " + std::to_string(from.code()) + ", unknown to this release: " + ErrorText(from.message());
  }
  if (from.not_active()) e.code = Code::kNotActive;
  e.detail = DetailNumbered(from.detail());
  e.subdetail = DetailNumbered(from.subdetail());
  if (e.detail == ErrorDetail::kSpecialFile) e.code = Code::kUnsupported;
  e.token = from.token();
  e.mark = from.mark();
  e.holder = ErrorText(from.holder());
  e.server = from.server();
  e.next_step = ErrorText(from.next_step());
  e.retry_after_ms = from.retry_after_ms();
  return e;
}

}  // namespace picket
