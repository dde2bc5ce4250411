#include "client/gateway/base/refusal_log.h"

#include <fmt/format.h>

#include "common/base/printable.h"
#include "common/identity/fenced_credential.h"

namespace picket::gateway {

void RefusalLog::Add(std::string_view protocol, const RequestInfo& request, const Error& error) {
  constexpr size_t kMaxCauseBytes = 1024;
  // An error of the data port often does not reach the application.
  const LogLevel level = protocol == "data" ? LogLevel::kWarning : LogLevel::kInfo;
  Minute& minute = minutes_[{protocol, request.operation, error.code}];
  if (env_.Now() >= minute.end) minute = {.end = env_.Now() + 1min};
  if (++minute.refusals > kMaxPerMinute || !env_.LogEnabled(level)) return;
  const auto part = [](std::string_view word, const std::string& text) {
    return text.empty() ? "" : fmt::format(" {} '{}'", word, Abbreviated(HideSequencers(text)));
  };
  env_.Log(level, Printable(fmt::format(
                      "refused {} {}{}{} from {}: {}{}", protocol, request.operation, part("of", request.path),
                      part("by", request.user), request.host,
                      AbbreviatedMessage(HideSequencers(error.ToString()), kMaxCauseBytes),
                      minute.refusals == kMaxPerMinute ? "; more of these are not logged for up to a minute" : "")));
}

}  // namespace picket::gateway
