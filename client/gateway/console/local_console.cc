#include "client/gateway/console/local_console.h"

#include <fmt/format.h>

#include "client/gateway/console/queries.h"
#include "client/gateway/http/cross_site.h"
#include "client/gateway/http/json.h"
#include "common/base/hex.h"
#include "common/identity/cluster_secret.h"

namespace picket::gateway {
namespace {

constexpr size_t kConsoleKeyBytes = 16;

bool Presents(const Exchange& http, const std::string& secret) {
  return !secret.empty() && ConstantTimeEqual(http.request().Header("authorization"), "Bearer " + secret);
}

std::unexpected<Error> RefuseViewer(std::string why) {
  return Fail(Error(Code::kPermissionDenied, std::move(why))
                  .WithNextStep("run 'picket console' again, and open the link that it prints"));
}

}  // namespace

LocalConsole::LocalConsole(FileSystem& fs)
    : fs_(fs),
      options_(),
      ports_(fs.env(), kMaxConnections),
      key_(BytesToHex(fs.env().RandomBytes(kConsoleKeyBytes))),
      secret_(BytesToHex(fs.env().RandomBytes(kConsoleKeyBytes))) {}

Task<Result<std::string>> LocalConsole::Start(uint16_t port) {
  const auto probe = co_await RunConsoleQuery(&fs_, "activity", Url());
  if (!probe && probe.error().code == Code::kUnsupported) co_return probe;
  const auto bound = ports_.Listen(Endpoint("127.0.0.1", port), false, [this](std::shared_ptr<ByteStream> stream) {
    return ServeRequests(
        std::move(stream), options_.idle_timeout, [this](Exchange& http) { return Route(http); },
        RespondWithConsoleError);
  });
  if (!bound) co_return Fail(bound.error());
  // Browsers do not send the fragment, so a preview of the link does not use up the key.
  co_return fmt::format("http://127.0.0.1:{}/#key={}", *bound, key_);
}

Task<Status> LocalConsole::Run() {
  co_await ports_.ExpireLoop();
  co_return Status();
}

Task<Status> LocalConsole::Route(Exchange& http) {
  PICKET_CO_TRY(CheckOwnHost(http.request(), options_));
  PICKET_CO_ASSIGN(url, Url::Parse(http.request().target));
  if (ServeConsoleAsset(http, url)) co_return Status();
  PICKET_CO_TRY(CheckNotFromWebPage(http.request(), options_));
  if (url.path() == "/console/login") co_return LogIn(http);
  if (url.path() == "/console/download") co_return co_await Download(http, std::move(url));
  if (!url.path().starts_with(kConsoleApiPrefix)) co_return Fail(Code::kNotFound, "the console is at /");
  if (!Presents(http, secret_)) co_return RefuseViewer("this browser has not opened the console's one-time link");
  const auto download_url = [this](const std::string& path) {
    return fmt::format("/console/download?path={}&ticket={}", PercentEncoded(path), TicketFor(path));
  };
  co_return co_await ServeConsoleApi({&fs_, false, download_url}, http, std::move(url));
}

Status LocalConsole::LogIn(Exchange& http) {
  if (http.request().method != "POST" || !Presents(http, key_)) {
    return RefuseViewer(key_.empty() ? "the console's one-time link has been used" : "this is not the console's link");
  }
  key_.clear();
  RespondWithJson(http, 200, {{"secret", secret_}});
  return {};
}

std::string LocalConsole::TicketFor(const std::string& path) const { return BytesToHex(HmacSha256(secret_, path)); }

Task<Status> LocalConsole::Download(Exchange& http, Url url) {
  const std::string path = url.Text("path");
  if (!ConstantTimeEqual(url.Text("ticket"), TicketFor(path))) {
    co_return RefuseViewer("this console did not issue the download link");
  }
  PICKET_CO_ASSIGN(reader, co_await fs_.Open(path));
  PICKET_CO_ASSIGN(length, co_await reader->Length());
  for (uint64_t left = length; left > 0 || !http.begun();) {
    PICKET_CO_ASSIGN(piece, co_await reader->Read());
    if (piece.empty() && left > 0) co_return Fail(Code::kShort, "the file was truncated while it was being read");
    if (!http.begun()) {
      http.AddHeader("Content-Disposition", "attachment");
      http.Begin(200, kBytesType, length);
    }
    const auto size = static_cast<size_t>(std::min<uint64_t>(piece.size(), left));
    if (size > 0) PICKET_CO_TRY(co_await http.Send(piece.Slice(0, size)));
    left -= size;
  }
  http.End();
  co_return Status();
}

}  // namespace picket::gateway
