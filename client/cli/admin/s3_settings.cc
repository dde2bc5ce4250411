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

std::string KeyExports(const S3Settings& settings) {
  return ExportLine("AWS_ACCESS_KEY_ID", settings.access_key_id) +
         ExportLine("AWS_SECRET_ACCESS_KEY", settings.secret_access_key) +
         ExportLine("AWS_ENDPOINT_URL", settings.endpoint) + ExportLine("AWS_REGION", kS3Region) +
         ExportLine("AWS_DEFAULT_REGION", kS3Region);
}

}  // namespace

std::string S3Environment(const S3Settings& settings) {
  return KeyExports(settings) + ExportLine("AWS_CA_BUNDLE", settings.ca_file);
}

std::string GoEnvironment(const S3Settings& settings) {
  return KeyExports(settings) + ExportLine("SSL_CERT_FILE", settings.ca_file) + "unset AWS_CA_BUNDLE\n";
}

std::string S3Recipes(const S3Settings& settings) {
  const auto file = [](std::string_view name, const std::string& content) {
    return fmt::format("(umask 077; cat >~/{}) <<'END'\n{}END\n", name, content);
  };
  std::string text = fmt::format(
      "\n# For the environment. Always name the endpoint: older clients ignore AWS_ENDPOINT_URL, and contact Amazon.\n"
      "#   aws --endpoint-url {} s3 ls\n{}",
      ShellQuoted(settings.endpoint), S3Environment(settings));
  if (!settings.ca_file.empty()) {
    text += fmt::format(
        "# Litestream, docker-registry and some other Go programs fail with AWS_CA_BUNDLE. Start them like this:\n"
        "#   env -u AWS_CA_BUNDLE SSL_CERT_FILE={} PROGRAM\n",
        ShellQuoted(settings.ca_file));
  }
  return text + fmt::format(
                    "\n# For the AWS CLI, in a file of its own:\n"
                    "#   AWS_CONFIG_FILE=~/.picket-aws.conf aws --profile picket --endpoint-url {} s3 ls\n{}"
                    "\n# For rclone, likewise:\n"
                    "#   env -u AWS_CA_BUNDLE rclone --config ~/.picket-rclone.conf{} lsd picket:\n{}",
                    ShellQuoted(settings.endpoint), file(".picket-aws.conf", AwsProfile(settings)),
                    settings.ca_file.empty() ? "" : " --ca-cert " + ShellQuoted(settings.ca_file),
                    file(".picket-rclone.conf", RcloneRemote(settings)));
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
