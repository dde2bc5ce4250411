// The settings of S3 clients, as text to paste. Pure.
#pragma once

#include <string>
#include <string_view>

namespace picket::cli {

// Gateways accept any region, but most clients insist on one.
inline constexpr std::string_view kS3Region = "us-east-1";

struct S3Settings {
  std::string access_key_id;
  std::string secret_access_key;
  std::string endpoint;
  std::string ca_file;  // empty unless the endpoint's certificate is from the cluster's CA
};

// Shell commands, for the AWS CLI and the SDKs.
std::string S3Environment(const S3Settings& settings);
// The same for Go programs, of which some fail if AWS_CA_BUNDLE is set.
std::string GoEnvironment(const S3Settings& settings);
// Shell commands that set up the environment, the AWS CLI and rclone. They may be pasted whole, and more than once.
std::string S3Recipes(const S3Settings& settings);
// The profile `picket` for the AWS CLI.
std::string AwsProfile(const S3Settings& settings);
// The remote `picket` for rclone.conf.
std::string RcloneRemote(const S3Settings& settings);

}  // namespace picket::cli
