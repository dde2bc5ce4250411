#include "common/rpc/message_bytes.h"

#include <gtest/gtest.h>

#include <vector>

namespace picket {
namespace {

// `reused` still has the fields of the header before.
void ExpectParsedLikeProtobuf(std::string bytes, proto::RpcHeader* reused) {
  proto::RpcHeader expected;
  const bool valid = expected.ParseFromString(bytes);
  ASSERT_EQ(TakeHeader(&bytes, reused), valid);
  if (!valid) return;
  ASSERT_EQ(bytes, expected.body());
  expected.clear_body();
  ASSERT_EQ(reused->SerializeAsString(), expected.SerializeAsString());
}

std::vector<proto::RpcHeader> SampleHeaders() {
  proto::RpcHeader request;
  request.set_id(0x0102030405060708);
  request.set_method(proto::TOP_USERS);
  request.set_timeout_ms(30'000);
  request.set_accepts_progress(true);
  request.set_accepts_sparse(true);
  proto::RpcHeader patient = request;
  patient.set_timeout_ms(UINT32_MAX);
  proto::RpcHeader response;
  response.set_id(1);
  response.set_response(true);
  proto::RpcHeader refusal = response;
  refusal.mutable_error();
  refusal.set_congestion_ms(5);
  proto::RpcHeader notice;
  notice.add_progress_of(1);
  return {request, patient, refusal, response, notice};
}

TEST(TakeHeaderTest, FindsTheBodyInAnyPosition) {
  proto::RpcHeader reused;
  for (const size_t size : {0, 1, 127, 128, 20'000, 3 << 20}) {
    for (proto::RpcHeader header : SampleHeaders()) {
      const std::string body(size, 'b');
      ExpectParsedLikeProtobuf(WithBody(header, body), &reused);
      header.set_body(body);
      ExpectParsedLikeProtobuf(header.SerializeAsString(), &reused);
      ExpectParsedLikeProtobuf(WithBody(header, "a second body"), &reused);
    }
  }
}

TEST(TakeHeaderTest, AgreesWithProtobufOnEveryTruncationAndChangedByte) {
  proto::RpcHeader reused;
  for (const proto::RpcHeader& header : SampleHeaders()) {
    const std::string whole = WithBody(header, "body");
    for (size_t at = 0; at < whole.size(); ++at) {
      ExpectParsedLikeProtobuf(whole.substr(0, at), &reused);
      for (int byte = 0; byte < 256; ++byte) {
        std::string changed = whole;
        changed[at] = static_cast<char>(byte);
        ASSERT_NO_FATAL_FAILURE(ExpectParsedLikeProtobuf(changed, &reused)) << "byte " << at << " is " << byte;
      }
    }
  }
}

}  // namespace
}  // namespace picket
