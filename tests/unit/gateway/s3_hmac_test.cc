#include <gtest/gtest.h>

#include "client/gateway/s3/wire/digest.h"
#include "common/base/hex.h"

namespace picket::gateway::s3 {
namespace {

// The expected values are those of Python's hmac module.
TEST(S3Hmac, AReusedObjectKeepsNothingOfThePreviousKey) {
  Hmac hmac(Algorithm::kSha256);
  EXPECT_EQ(BytesToHex(hmac.Of(std::string(131, 'k'), "text")),
            "1fe346bf7485c31a64ca3deb326f2a4dd624e4a10b7cbde1e44cd6dcf1065a15");
  EXPECT_EQ(BytesToHex(hmac.Of("key", "text")), "6afa9046a9579cad143a384c1b564b9a250d27d6f6a63f9f20bf3a7594c9e2c6");
  EXPECT_EQ(BytesToHex(hmac.Of({}, {})), "b613679a0814d9ec772f95d778c35fc5ff1697c493715653c6c712144292c5ad");
  EXPECT_EQ(BytesToHex(Hmac(Algorithm::kSha1).Of("key", "text")), "369e2959eb49450338b212748f77d8ded74847bb");
}

}  // namespace
}  // namespace picket::gateway::s3
