#include "common/env/posix/tls/tls_files.h"

#include <fmt/format.h>

#include "common/base/printable.h"
#include "common/base/text_input.h"
#include "common/env/posix/disk/private_file.h"
#include "common/env/posix/process/config_file.h"
#include "common/env/posix/tls/tls_context.h"

namespace picket::posix {
namespace {

// Reads `path` into `text`, which is part of `credentials`, and tries those.
Status AddTlsFile(const std::string& path, std::string& text, const TlsCredentials& credentials) {
  auto content = ReadConfigFile(path);
  if (!content) return Fail(Code::kInvalidArgument, content.error().message);
  text = NormalizePem(DecodeText(*content));
  const auto context = TlsContext::Make(credentials);
  if (context && !text.empty()) return {};
  return Fail(Code::kInvalidArgument,
              Printable(path) + ": " + (context ? "it is empty or not in PEM format" : context.error().message));
}

}  // namespace

Result<TlsCredentials> LoadTlsFiles(const std::string& ca_file, const std::string& identity_file) {
  TlsCredentials credentials;
  PICKET_TRY(AddTlsFile(ca_file, credentials.trusted, credentials));
  if (identity_file.empty()) return credentials;
  PICKET_TRY(AddTlsFile(identity_file, credentials.identity, credentials));
  if (IsExposedFile(identity_file)) {
    return Fail(Code::kInvalidArgument,
                fmt::format("{0} holds a private key, and other users have access to it; run: chmod 600 {0}",
                            Printable(identity_file)));
  }
  return credentials;
}

}  // namespace picket::posix
