#include "common/rpc/stats_metrics.h"

#include "common/rpc/user_load.h"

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
    if (of.local_bytes > 0) {
      page->Counter("picket_rpc_local_bytes_total", "The part of both that went through the local socket.",
                    static_cast<double>(of.local_bytes), labels);
    }
    for (const auto& [code, count] : of.refused) {
      page->Counter("picket_rpc_refusals_total", "Requests refused or failed, by the code of docs/protocol/errors.md.",
                    static_cast<double>(count),
                    {{"method", proto::Method_Name(method)}, {"code", std::string(CodeName(code))}});
    }
  }
}

void MeasureUsers(const std::vector<UserUsage>& rows, MetricsPage* page) {
  for (const UserUsage& usage : BusiestUsers(rows)) {
    const MetricsPage::Labels labels{{"user", usage.user}};
    page->Gauge("picket_user_busy", "Seconds per second of the loop, disks or streams, over a minute.", usage.busy_1m,
                labels);
    page->Gauge("picket_user_request_rate", "Requests per second, over a minute.", usage.requests_1m, labels);
    page->Gauge("picket_user_waiting", "Requests that wait for their turn.", usage.waiting, labels);
  }
}

void MeasureRequestMemory(uint64_t bytes, MetricsPage* page) {
  page->Gauge("picket_request_memory_bytes", "The part of memory_budget that is in use.", static_cast<double>(bytes));
}

}  // namespace picket
