// One accepting security context of MIT's GSS-API. Any thread may use it, but only one at a time.
#pragma once

#include <string>

#include "common/env/gss.h"

struct gss_ctx_id_struct;

namespace picket::posix {

struct GssSettings {
  std::string keytab;
  std::string replay_cache;  // a file that is created on first use
  KerberosPrincipal principal;
};

// The methods have the contracts of GssContext.
class MitContext {
 public:
  MitContext() = default;
  ~MitContext();
  MitContext(const MitContext&) = delete;

  // Blocks on the replay cache and the keytab. It opens both anew, so a replaced keytab takes effect at once.
  Result<GssClient> Accept(const GssSettings& settings, GssAcceptor::Service service, std::string token);
  Result<std::string> Wrap(std::string message, bool encrypt);
  Result<std::string> Unwrap(std::string token, bool must_be_encrypted);

 private:
  // `keytab` has the library's form, TYPE:NAME.
  Result<GssClient> AcceptWithKeys(const std::string& keytab, const GssSettings& settings, bool http,
                                   std::string token);
  void Reset();

  gss_ctx_id_struct* context_ = nullptr;
};

}  // namespace picket::posix
