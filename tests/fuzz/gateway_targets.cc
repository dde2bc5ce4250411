// What HDFS and WebHDFS clients send to a gateway.
#include "client/gateway/hdfs/mapping.h"
#include "client/gateway/hdfs/wire.h"
#include "client/gateway/http/conditions.h"
#include "client/gateway/http/cross_site.h"
#include "client/gateway/http/json.h"
#include "common/base/check.h"
#include "common/base/printable.h"
#include "tests/fuzz/target.h"

namespace picket::fuzz {
namespace {

hadoop::Block SeedBlock() {
  hadoop::Block block;
  block.set_pool(gateway::Pool{InodeId(7), 1 << 20, "ann"}.ToString());
  block.set_id(1 << 20);
  return block;
}

void ParseHadoopRpc(std::string_view input) {
  gateway::RpcFrame frame;
  if (!gateway::ParseRpcFrame(input, &frame)) return;
  PICKET_CHECK(frame.body.size() <= input.size());
  if (frame.header.call_id() >= 0) PICKET_CHECK(gateway::MutationOf(frame.header, "ann", frame.body).sequence() > 0);
  hadoop::CompleteRequest request;
  if (!gateway::ParseMessage("the request", frame.body, &request)) return;
  if (const auto pool = gateway::Pool::Of(request.last())) PICKET_CHECK(pool->chunk_size >= 1 << 20);
}

std::vector<std::string> HadoopRpcSeeds() {
  hadoop::RequestHeader header;
  header.set_call_id(3);
  header.set_client_id("0123456789abcdef");
  hadoop::MethodHeader method;
  method.set_method("complete");
  hadoop::CompleteRequest request;
  *request.mutable_last() = SeedBlock();
  std::string frame;
  gateway::AppendDelimited(header, &frame);
  gateway::AppendDelimited(method, &frame);
  gateway::AppendDelimited(request, &frame);
  return {frame};
}

// The first two bytes choose the checksum's type and unit.
void ParseHdfsPackets(std::string_view input) {
  Choices choices(input);
  const auto type = static_cast<gateway::CrcType>(choices.Below(3));
  const uint32_t unit = choices.Byte() + 1u;
  for (;;) {
    const std::string_view prefix = choices.Bytes(gateway::kPacketPrefixBytes);
    if (prefix.size() < gateway::kPacketPrefixBytes) return;
    const auto size = gateway::PacketSize(prefix);
    if (!size) return;
    const std::string_view rest = choices.Bytes(*size);
    if (rest.size() < *size) return;
    hadoop::PacketHeader header;
    const auto length = gateway::ParsePacket(prefix, rest, type, unit, &header);
    if (length) PICKET_CHECK(*length <= rest.size() && header.offset() >= 0);
  }
}

std::vector<std::string> HdfsPacketSeeds() {
  const std::string data(40, 'x');
  hadoop::PacketHeader header;
  header.set_length(static_cast<int32_t>(data.size()));
  std::string crcs;
  gateway::AppendCrcs(data, 16, {}, &crcs);
  const std::string packet = gateway::PacketHead(header, crcs) + data;
  return {"\x02\x0f" + packet + packet};
}

// The first byte says in what pieces the rest arrives.
void ParseHttp(std::string_view input) {
  Choices choices(input);
  const size_t piece = choices.Byte() + size_t{1};
  gateway::HttpParser parser;
  uint64_t content = 0;
  for (std::string_view rest = choices.Rest(); !rest.empty() && !parser.done();) {
    const auto step = parser.Feed(rest.substr(0, piece));
    if (!step) return;
    PICKET_CHECK(step->consumed >= 1 && step->consumed <= std::min(piece, rest.size()));
    content += step->body ? step->consumed : 0;
    rest.remove_prefix(step->consumed);
  }
  if (!parser.head_done()) return;
  const gateway::HttpRequest& request = parser.request();
  PICKET_CHECK(!parser.done() || content == request.length.value_or(content));
  // A Host that passes is copied into the Location header.
  if (gateway::CheckNotFromWebPage(request, {})) PICKET_CHECK(IsPrintable(request.Header("host")));
  auto url = gateway::Url::Parse(request.target);
  if (!url) return;
  PICKET_CHECK(gateway::Url::Parse(gateway::PercentEncoded(url->path()))->path() == url->path());
  PICKET_CHECK(IsPrintable(gateway::JsonText(url->path())));
  PICKET_CHECK(url->Number("offset", 0, 0) >= 0);
  const proto::FileStatus status;
  if (const auto conditions = gateway::WebConditions::Of(request, *url)) conditions->Judge(&status, false);
}

std::vector<std::string> HttpSeeds() {
  return {"\x05GET /webhdfs/v1/a%20b?op=OPEN&offset=12&resourceVersion=3 HTTP/1.1\r\nHost: [::1]:9870\r\n\r\n",
          "\xffPUT /webhdfs/v1/f?op=CREATE HTTP/1.1\r\nHost: localhost\r\nIf-Match: \"1-2\"\r\nContent-Length: "
          "5\r\n\r\nhello",
          "\x02POST /f HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n3;x=y\r\nabc\r\n2\r\nde\r\n0\r\nA: b\r\n\r\n"};
}

}  // namespace

const Target kHadoopRpc{"hadoop_rpc", "a frame of Hadoop RPC", ParseHadoopRpc, HadoopRpcSeeds, 3000};
const Target kHdfsPacket{"hdfs_packet", "packets of HDFS's data transfer", ParseHdfsPackets, HdfsPacketSeeds, 3000};
const Target kHttp{"http", "an HTTP request with its URL and conditions", ParseHttp, HttpSeeds, 3000};

}  // namespace picket::fuzz
