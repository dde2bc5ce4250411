#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/rpc/error_proto.h"

namespace picket {
namespace {

TEST(ErrorOnTheWire, InvalidUtf8DoesNotLoseTheError) {
  proto::Error sent, received;
  ToProto(Error(Code::kNotFound, "/caf\xe9 does not exist").WithHolder("\xff").WithNextStep("create \xc0"), &sent);
  ASSERT_TRUE(received.ParseFromString(sent.SerializeAsString()));
  EXPECT_EQ(FromProto(received).ToString(), R"(NOT_FOUND: /caf\xe9 does not exist (holder \xff); create \xc0)");
}

TEST(ErrorOnTheWire, ALongPathIsAbbreviatedBySenderAndReceiver) {
  const std::string message = "/" + std::string(120'000, 'p') + ": the path is too long";
  proto::Error sent;
  ToProto(Error(Code::kInvalidArgument, message), &sent);
  EXPECT_LT(sent.message().size(), 300u);
  EXPECT_THAT(sent.message(), testing::EndsWith("p: the path is too long"));
  proto::Error from_old_server = sent;
  from_old_server.set_message(message);
  EXPECT_EQ(FromProto(from_old_server).message, sent.message());
}

}  // namespace
}  // namespace picket
