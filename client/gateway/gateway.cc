#include "client/gateway/gateway.h"

#include <fmt/format.h>

#include "client/gateway/auth/authenticator.h"
#include "client/gateway/auth/ciphers.h"
#include "client/gateway/auth/pending_peers.h"
#include "client/gateway/console/console.h"
#include "client/gateway/hdfs/data_port.h"
#include "client/gateway/hdfs/rpc_port.h"
#include "client/gateway/web/http_port.h"
#include "common/obs/log.h"
#include "common/security/security_metrics.h"

namespace picket::gateway {
namespace {

Task<> ServeWeb(Context* context, std::shared_ptr<ByteStream> stream) {
  return ServeHttp(context, std::move(stream), ServeGatewayConsole);
}

}  // namespace

Status Gateway::Start() {
  const Options& options = context_.options;
  context_.authenticator = std::make_shared<Authenticator>(context_);
  context_.pending_peers = std::make_shared<PendingPeers>(context_.env, options.max_connections);
  if (const Status ciphers = options.secure() ? CheckHadoopCiphers() : Status(); !ciphers) {
    PICKET_LOG(context_.env, kWarning, "{}", ciphers.error().ToString());
  }
  const auto listen = [this](const Endpoint& at, Task<> (*serve)(Context*, std::shared_ptr<ByteStream>)) {
    return ports_.Listen(
        at, serve == ServeWeb && context_.options.secure(),
        [this, serve](std::shared_ptr<ByteStream> stream) { return serve(&context_, std::move(stream)); });
  };
  const auto rpc = listen(options.listen, ServeRpc);
  if (!rpc) return Fail(rpc.error());
  const auto data = listen(options.data, ServeData);
  if (!data) return Fail(data.error());
  const auto http = listen(options.http, ServeWeb);
  if (!http) return Fail(http.error());

  proto::GatewayInfo self;
  self.set_host(options.host);
  self.set_ip(options.ip);
  self.set_rpc_port(*rpc);
  self.set_data_port(*data);
  self.set_http_port(*http);
  self.set_tls(options.secure());
  self.set_hadoop_off(options.secure() && options.hadoop_users.empty());
  self.set_sasl(options.secure());
  if (options.kerberos != nullptr) self.set_kerberos_principal(options.kerberos->principal().ToString());
  context_.roster.Start(self);
  context_.env.Spawn(ports_.ExpireLoop());
  const std::string web =
      fmt::format("{}://{}/webhdfs/v1", self.tls() ? "https" : "http", Endpoint(options.host, *http).ToString());
  PICKET_LOG(context_.env, kInfo, "the gateway serves hdfs://{} and {}, with data transfer on port {}",
             Endpoint(options.host, *rpc).ToString(), web, *data);
  return {};
}

Task<Status> Gateway::StartSecure() {
  PICKET_CO_TRY(co_await context_.audit.Open());
  PICKET_CO_TRY(co_await context_.admission.Start(
      [this] { ports_.CloseIf([this](const PeerIdentity& peer) { return context_.admission.IsRevoked(peer); }); }));
  co_return Start();
}

Task<> Gateway::Stop() {
  ports_.CloseAll();
  co_await context_.roster.Leave();
  co_await context_.audit.Flush();
}

Result<std::string> Gateway::Health() const {
  PICKET_TRY(context_.roster.state());
  PICKET_TRY(context_.admission.CheckInformed());
  return "serving";
}

void Gateway::Measure(MetricsPage* page) const {
  const Counters& counters = context_.counters;
  const auto number = [](uint64_t value) { return static_cast<double>(value); };
  for (const auto& [key, requests] : counters.requests) {
    const MetricsPage::Labels labels{{"protocol", std::string(key.first)}, {"operation", std::string(key.second)}};
    page->Counter("picket_gateway_requests_total", "Requests of HDFS and WebHDFS clients.", number(requests.total),
                  labels);
    page->Counter("picket_gateway_request_errors_total", "Requests that failed.", number(requests.failed), labels);
  }
  for (const auto& [protocol, failures] : counters.failed_authentications) {
    page->Counter("picket_gateway_authentication_failures_total", "Clients refused for a missing or bad credential.",
                  number(failures), {{"protocol", std::string(protocol)}});
  }
  page->Counter("picket_gateway_read_bytes_total", "File content sent to clients.", number(counters.bytes_read));
  page->Counter("picket_gateway_relayed_bytes_total", "File content sent to clients without a copy.",
                number(counters.bytes_relayed));
  page->Counter("picket_gateway_written_bytes_total", "File content received from clients.",
                number(counters.bytes_written));
  page->Counter("picket_gateway_fenced_writes_total", "Block writes refused because their generation was fenced.",
                number(counters.fenced_writes));
  page->Counter("picket_gateway_refused_connections_total", "Connections refused at max_connections.",
                number(ports_.refused()));
  if (const proto::SecurityState* state = context_.admission.state()) {
    MeasureSecurity(*state, context_.admission.certificate(), context_.env.WallNanos(), page);
  }
  context_.audit.Measure(page);
  page->Gauge("picket_healthy", "1 when /healthz says so.", Health() ? 1 : 0);
  page->Gauge("picket_gateway_connections", "Open client connections.", number(ports_.connections()));
  page->Gauge("picket_gateway_streams", "Transfers of file content in progress.", number(counters.streams));
  page->Gauge("picket_gateway_peers", "Gateways that the master lists, this one included.",
              number(context_.roster.size()));
}

}  // namespace picket::gateway
