#include "common/obs/metrics.h"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <utility>
#include <vector>

#include "common/base/printable.h"

namespace picket {
namespace {

double Seconds(Nanos duration) { return std::chrono::duration<double>(duration).count(); }

// The serializer escapes line feeds, quotes and backslashes, and nothing else.
std::string LabelValue(std::string_view text) {
  std::string out;
  for (size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
    out += Printable(text.substr(0, end)) + '\n';
    text.remove_prefix(end + 1);
  }
  return out + Printable(text);
}

}  // namespace

struct MetricsPage::Impl {
  prometheus::ClientMetric& Add(const std::string& name, const char* help, prometheus::MetricType type,
                                const Labels& labels) {
    prometheus::MetricFamily& family = families[name];
    if (family.name.empty()) {
      family.name = name;
      family.help = help;
      family.type = type;
    }
    prometheus::ClientMetric& metric = family.metric.emplace_back();
    for (const auto& [label, value] : labels) metric.label.push_back({label, LabelValue(value)});
    return metric;
  }
  std::map<std::string, prometheus::MetricFamily> families;
};

MetricsPage::MetricsPage() : impl_(std::make_unique<Impl>()) {}
MetricsPage::~MetricsPage() = default;

void MetricsPage::Gauge(const std::string& name, const char* help, double value, const Labels& labels) {
  impl_->Add(name, help, prometheus::MetricType::Gauge, labels).gauge.value = value;
}

void MetricsPage::Counter(const std::string& name, const char* help, double value, const Labels& labels) {
  impl_->Add(name, help, prometheus::MetricType::Counter, labels).counter.value = value;
}

void MetricsPage::Histogram(const std::string& name, const char* help, const Durations& durations,
                            const Labels& labels) {
  auto& histogram = impl_->Add(name, help, prometheus::MetricType::Histogram, labels).histogram;
  histogram.sample_count = durations.count();
  histogram.sample_sum = Seconds(durations.sum());
  uint64_t below = 0;
  for (size_t i = 0; i < Durations::kBuckets; ++i) {
    below += durations.counts()[i];
    histogram.bucket.push_back({below, Seconds(Durations::Bound(i))});
  }
}

std::string MetricsPage::Text() const {
  std::vector<prometheus::MetricFamily> families;
  for (const auto& [name, family] : impl_->families) families.push_back(family);
  const prometheus::TextSerializer serializer;
  return serializer.Serialize(families);
}

}  // namespace picket
