#include "client/gateway/gateway.h"

#include <fmt/format.h>

#include "client/gateway/auth/authenticator.h"
#include "client/gateway/auth/ciphers.h"
#include "client/gateway/auth/pending_peers.h"
#include "client/gateway/base/loops/other_loop.h"
#include "client/gateway/console/console.h"
#include "client/gateway/hdfs/data_port.h"
#include "client/gateway/hdfs/rpc_port.h"
#include "client/gateway/http/http_port.h"
#include "client/gateway/s3/front_end.h"
#include "client/gateway/webhdfs/front_end.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/known_masters.h"
#include "common/rpc/stats_metrics.h"
#include "common/security/security_metrics.h"

namespace picket::gateway {
namespace {

HttpSite WebSite() {
  return {.routes = {{.prefix = kWebHdfsPrefix, .serve = ServeWebHdfs},
                     {.prefix = "/", .serve = ServeGatewayConsole, .cross_site = true},
                     {.prefix = "/", .serve = ServeMonitor}},
          .not_found = "here are the console at /, /webhdfs/v1/PATH?op=..., /metrics and /healthz\n",
          .protocol = "webhdfs",
          .render_error = RenderWebHdfsError};
}

template <class Loop, class Serve>
std::vector<Ports::Handler> HandlerForEach(const std::vector<Loop*>& loops, const Serve& serve) {
  std::vector<Ports::Handler> handlers;
  handlers.reserve(loops.size());
  for (Loop* loop : loops) handlers.emplace_back(std::bind_front(serve, loop));
  return handlers;
}

template <class Member>
std::vector<Member*> MemberOfEach(std::deque<Context>& contexts, Member Context::* member) {
  std::vector<Member*> members;
  members.reserve(contexts.size());
  for (Context& context : contexts) members.push_back(&(context.*member));
  return members;
}

}  // namespace

Gateway::Gateway(Env& env, Options options, const std::vector<Env*>& extra_loops)
    : context_(env, std::move(options)), ports_(env, context_.options.max_connections) {
  for (Env* extra : extra_loops) AddLoop(*extra);
  for (Context& extra : extra_contexts_) extra.loops = context_.loops;
  const auto pending_peers = std::make_shared<PendingPeers>(env, context_.options.max_connections);
  std::vector<HdfsContext*> hdfs_loops;
  for (size_t i = 0; i < context_.loops.size(); ++i) {
    Context& context = *context_.loops[i];
    context.authenticator = std::make_shared<Authenticator>(context);
    context.pending_peers = pending_peers;
    context.connections = &ports_.loop(i);
    hdfs_loops.push_back(&hdfs_.emplace_back(context));
  }
  for (HdfsContext& hdfs : hdfs_) hdfs.loops = hdfs_loops;
}

void Gateway::AddLoop(Env& env) {
  Options options = context_.options;
  if (options.kerberos != nullptr)
    options.kerberos = &extra_acceptors_.emplace_back(env, context_.env, *options.kerberos);
  if (options.monitor) {
    options.monitor = [here = &env, first = &context_](std::string path) {
      return RunOnLoop<MonitorAnswer>(here, &first->env,
                                      [first, path = std::move(path)] { return first->options.monitor(path); });
    };
  }
  if (const auto& known = context_.env.known_masters()) {
    KnownMasters::Install(env, {.configured = options.master}).Restore(known->set());
  }
  context_.loops.push_back(&extra_contexts_.emplace_back(env, std::move(options)));
  ports_.AddLoop(env);
}

Task<> Gateway::ShareKnownMasters() {
  const KnownMasters& known = *context_.env.known_masters();
  for (uint64_t shared = 0;;) {
    co_await context_.env.Sleep(Roster::kAnnounceEvery);
    if (std::exchange(shared, known.version()) == known.version()) continue;
    for (Context& extra : extra_contexts_) {
      extra.env.Post([env = &extra.env, set = known.set()] { env->known_masters()->Restore(set); });
    }
  }
}

Status Gateway::Start() {
  const Options& options = context_.options;
  if (const Status ciphers = options.secure() ? CheckHadoopCiphers() : Status(); !ciphers) {
    PICKET_LOG(context_.env, kWarning, "{}", ciphers.error().ToString());
  }
  // On one loop, concurrent calls share their requests to the master.
  PICKET_ASSIGN(rpc, ports_.Listen(options.listen, /*accept_tls=*/false, std::bind_front(ServeRpc, &hdfs_.front())));
  PICKET_ASSIGN(data, ports_.ListenOnEveryLoop(options.data, /*accept_tls=*/false,
                                               HandlerForEach(hdfs_.front().loops, &ServeData)));
  PICKET_ASSIGN(http, ports_.ListenOnEveryLoop(options.http, options.secure(),
                                               HandlerForEach(context_.loops, std::bind_front(ServeHttp, WebSite()))));
  Result<uint16_t> s3_port = 0;
  const bool own_certificate = !options.s3_host.empty();
  const bool s3_tls = options.secure() || own_certificate;
  if (!options.s3.host.empty()) {
    const std::vector<std::string> names = own_certificate ? options.s3_names : context_.admission.CertifiedNames();
    for (Context* const loop : context_.loops) loop->s3_certified_names = names;
    const auto handlers = HandlerForEach(context_.loops, &s3::Serve);
    s3_port = s3_tls ? ports_.ListenForPublicTls(options.s3, handlers)
                     : ports_.ListenOnEveryLoop(options.s3, /*accept_tls=*/false, handlers);
  }
  if (!s3_port) return Fail(s3_port.error());

  proto::GatewayInfo self;
  self.set_host(options.host);
  self.set_ip(options.ip);
  self.set_rpc_port(rpc);
  self.set_data_port(data);
  self.set_http_port(http);
  self.set_s3_port(*s3_port);
  self.set_s3_host(options.s3_host);
  if (*s3_port != 0) {
    self.set_s3_root(options.s3_root);
    self.mutable_s3_names()->Assign(context_.s3_certified_names.begin(), context_.s3_certified_names.end());
  }
  self.set_tls(options.secure());
  self.set_hadoop_off(options.secure() && options.hadoop_users.empty());
  self.set_sasl(options.secure());
  if (options.kerberos != nullptr) self.set_kerberos_principal(options.kerberos->principal().ToString());
  context_.roster.WatchDirectory({"credentials directory", options.credentials});
  context_.roster.WatchDirectory({"audit log", options.audit.path});
  context_.roster.Start(self, MemberOfEach(extra_contexts_, &Context::roster));
  context_.env.Spawn(ports_.ExpireLoop());
  context_.env.Spawn(context_.newest.PollEachSecond(&context_.env, &context_.client));
  for (Context* const loop : context_.loops) {
    loop->env.Post([loop] { loop->env.Spawn(loop->requests.Run(&loop->first().newest)); });
  }
  if (!extra_contexts_.empty() && context_.env.known_masters()) context_.env.Spawn(ShareKnownMasters());
  const std::string web =
      fmt::format("{}://{}/webhdfs/v1", self.tls() ? "https" : "http", Endpoint(options.host, http).ToString());
  PICKET_LOG(context_.env, kInfo, "the gateway serves hdfs://{} and {}, with data transfer on port {}",
             Endpoint(options.host, rpc).ToString(), web, data);
  if (*s3_port != 0) {
    PICKET_LOG(context_.env, kInfo, "the gateway serves S3 at {}://{}", s3_tls ? "https" : "http",
               Endpoint(own_certificate ? options.s3_host : options.host, *s3_port).ToString());
  }
  return {};
}

Task<Status> Gateway::StartSecure() {
  PICKET_CO_TRY(co_await context_.audit.Open());
  for (Context* context : context_.loops) {
    context->admission.OnChange([context] {
      context->connections->CloseIf([context](const PeerIdentity& peer) { return context->admission.IsRevoked(peer); });
    });
  }
  PICKET_CO_TRY(co_await context_.admission.Start(MemberOfEach(extra_contexts_, &Context::admission)));
  co_return Start();
}

Task<bool> Gateway::DrainLoops() {
  bool running = false;
  for (HdfsContext& hdfs : hdfs_) {
    auto drain = [loop = &hdfs] { return loop->context.connections->Drain() > 0 || loop->ExpectsStep(); };
    if (co_await CallOnLoop(&context_.env, &hdfs.context.env, std::move(drain))) running = true;
  }
  co_return running;
}

Task<> Gateway::AwaitTransfers() {
  Env& env = context_.env;
  const Mono until = env.Now() + context_.options.drain_timeout;
  for (bool first = true; co_await DrainLoops(); first = false) {
    if (env.Now() >= until || PICKET_MUTANT(gateway_drains)) {
      PICKET_LOG(env, kWarning,
                 "transfers are still running and are cut off; to give them longer, raise drain_timeout");
      break;
    }
    if (first) PICKET_LOG(env, kInfo, "waiting up to {} s for running transfers", context_.options.drain_timeout / 1s);
    co_await env.Sleep(20ms);
  }
}

Task<> Gateway::Stop() {
  stopping_ = true;
  // Hadoop's ports stay open, because a running transfer needs a new connection for its next block.
  ports_.StopListening(self().http_port());
  ports_.StopListening(self().s3_port());
  co_await context_.roster.Leave();
  co_await AwaitTransfers();
  co_await ports_.CloseAll();
  // An upload whose connection has ended removes its new file, which would otherwise stay open until its lease expires.
  constexpr Nanos kMaxWaitForStreams = 2s;
  const Mono until = context_.env.Now() + kMaxWaitForStreams;
  while (context_.streams.held() > 0 && context_.env.Now() < until) co_await context_.env.Sleep(10ms);
  co_await context_.audit.Flush();
}

Result<std::string> Gateway::Health() const {
  if (stopping_) return Fail(Code::kUnavailable, "the gateway is stopping");
  PICKET_TRY(context_.roster.state());
  PICKET_TRY(context_.roster.reach());
  PICKET_TRY(context_.admission.CheckInformed());
  return "serving";
}

Task<Counters> Gateway::SumCounters() {
  Counters sum;
  for (Context* context : context_.loops) {
    auto copy = [context] { return context->counters; };
    sum.Add(co_await CallOnLoop(&context_.env, &context->env, std::move(copy)));
  }
  co_return sum;
}

Task<> Gateway::Measure(MetricsPage* page) {
  const Counters counters = co_await SumCounters();
  const auto number = [](uint64_t value) { return static_cast<double>(value); };
  for (const auto& [key, requests] : counters.requests) {
    const MetricsPage::Labels labels{{"protocol", std::string(key.first)}, {"operation", std::string(key.second)}};
    page->Counter("picket_gateway_requests_total", "Requests of HDFS, WebHDFS and S3 clients.", number(requests.total),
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
  if (const auto& certificate = context_.roster.s3_certificate()) {
    const std::chrono::duration<double> left = Nanos(certificate->valid_until_ns() - context_.env.WallNanos());
    page->Gauge("picket_gateway_s3_certificate_days_left", "Until the certificate in s3_certificate expires.",
                left / 24h);
  }
  context_.audit.Measure(page);
  MeasureUsers(context_.streams.Usage(), page);
  page->Gauge("picket_healthy", "1 when /healthz says so.", Health() ? 1 : 0);
  page->Gauge("picket_gateway_connections", "Open client connections.", number(ports_.connections()));
  page->Gauge("picket_gateway_streams", "Transfers of file content in progress.", number(counters.streams));
  page->Gauge("picket_gateway_stream_memory_bytes", "The part of memory_budget that transfers have reserved.",
              number(context_.streams.used_bytes()));
  page->Gauge("picket_gateway_loops", "Event loops that serve clients.", number(context_.loops.size()));
  page->Gauge("picket_gateway_peers", "Gateways that the master lists, this one included.",
              number(context_.roster.size()));
}

}  // namespace picket::gateway
