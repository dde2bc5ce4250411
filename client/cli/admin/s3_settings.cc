#include "client/cli/admin/s3_settings.h"

#include <fmt/format.h>

#include "client/cli/output/text.h"

namespace picket::cli {
namespace {

std::string ExportLine(std::string_view name, std::string_view value) {
  return value.empty() ? "" : fmt::format("export {}={}\n", name, ShellQuoted(value));
}

std::string IniLine(std::string_view name, std::string_view value) {
  return value.empty() ? "" : fmt::format("{} = {}\n", name, value);
}

}  // namespace

std::string S3Environment(const S3Settings& settings) {
  return ExportLine("AWS_ACCESS_KEY_ID", settings.access_key_id) +
         ExportLine("AWS_SECRET_ACCESS_KEY", settings.secret_access_key) +
         ExportLine("AWS_ENDPOINT_URL", settings.endpoint) + ExportLine("AWS_REGION", kS3Region) +
         ExportLine("AWS_DEFAULT_REGION", kS3Region) + ExportLine("AWS_CA_BUNDLE", settings.ca_file);
}

std::string AwsProfile(const S3Settings& settings) {
  return "[profile picket]\n" + IniLine("aws_access_key_id", settings.access_key_id) +
         IniLine("aws_secret_access_key", settings.secret_access_key) + IniLine("endpoint_url", settings.endpoint) +
         IniLine("region", kS3Region) + IniLine("ca_bundle", settings.ca_file);
}

std::string RcloneRemote(const S3Settings& settings) {
  // Without an ACL, an older rclone asks for `private`, which would keep the bucket's other users from its files.
  return "[picket]\ntype = s3\nprovider = Other\nacl = bucket-owner-full-control\n" +
         IniLine("access_key_id", settings.access_key_id) + IniLine("secret_access_key", settings.secret_access_key) +
         IniLine("endpoint", settings.endpoint) + IniLine("override.ca_cert", settings.ca_file);
}

}  // namespace picket::cli
