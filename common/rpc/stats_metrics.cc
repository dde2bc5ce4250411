#include "common/rpc/stats_metrics.h"

namespace picket {

void MeasureRpc(const RpcStats& stats, MetricsPage* page) {
  for (const auto& [method, of] : stats) {
    if (of.answered.count() == 0) continue;
    const MetricsPage::Labels labels{{"method", proto::Method_Name(method)}};
    page->Histogram("picket_rpc_seconds", "From the arrival of a request to its answer.", of.answered, labels);
    if (of.received_bytes > 0) {
      page->Counter("picket_rpc_received_bytes_total", "Payloads of requests that were done.",
                    static_cast<double>(of.received_bytes), labels);
    }
    if (of.sent_bytes > 0) {
      page->Counter("picket_rpc_sent_bytes_total", "Payloads of answers.", static_cast<double>(of.sent_bytes), labels);
    }
    for (const auto& [code, count] : of.refused) {
      page->Counter("picket_rpc_refusals_total", "Requests refused or failed, by the code of docs/protocol/errors.md.",
                    static_cast<double>(count),
                    {{"method", proto::Method_Name(method)}, {"code", std::string(CodeName(code))}});
    }
  }
}

}  // namespace picket
