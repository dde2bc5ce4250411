// A server's certificate and key in files that another program renews, such as certbot or cert-manager.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/env/env.h"
#include "common/env/posix/tls/tls_context.h"

namespace picket::posix {

struct CertificateFiles {
  // Reads both files, which may be the same, and returns whether `context` is new. Blocks. After kInvalidArgument,
  // nothing has changed.
  Result<bool> Reload();

  std::string certificate_path;  // the server's own first, then intermediates
  std::string key_path;
  std::string identity = {};  // the content of both
  std::shared_ptr<const TlsContext> context = {};
};

// Passes each new context to `apply`, for ever. Files that cannot be used are logged, and the last good ones stay.
Task<> WatchCertificateFiles(Env* env, CertificateFiles files,
                             std::function<void(const std::shared_ptr<const TlsContext>&)> apply);

}  // namespace picket::posix
