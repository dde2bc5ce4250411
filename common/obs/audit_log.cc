#include "common/obs/audit_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "common/base/printable.h"
#include "common/base/utc_time.h"
#include "common/obs/config.h"
#include "common/obs/log.h"
#include "common/obs/metrics.h"

namespace picket {
namespace {

constexpr Nanos kCollectFor = 100ms;
constexpr Nanos kRetryAfter = 1s;
constexpr Nanos kFlushTimeout = 1s;

bool NeedsEscapes(std::string_view text) {
  return std::ranges::any_of(text, [](char c) { return c < ' ' || c > '~' || c == '"' || c == '\\'; });
}

std::string JsonEscaped(std::string_view text) {
  std::string escaped;
  for (const char c : WithValidUtf8(text)) {
    if (c == '"' || c == '\\') escaped += '\\';
    escaped += c;
  }
  return WithUnicodeEscapes(escaped);
}

// Ends a line that a crash has cut short. Returns the file's size.
Task<Result<uint64_t>> EndLastLine(File* file) {
  const auto size = co_await file->Size();
  if (!size || *size == 0) co_return size;
  const Buffer last = Buffer::Copy("\n");
  PICKET_CO_TRY(co_await file->ReadAt(*size - 1, last));
  if (last.view() == "\n") co_return size;
  PICKET_CO_TRY(co_await file->WriteAt(*size, Buffer::Copy("\n")));
  co_return *size + 1;
}

}  // namespace

void AuditOptions::Bind(Config* config, const char* path_help) {
  config->Text("audit_log", &path, path_help);
  config->Size("audit_log_size", &rotate_bytes, 4096, uint64_t{1} << 40,
               "The size at which the audit log is renamed to FILE.1 and a new one begins.");
  config->Integer("audit_log_keep", &keep, 1, 1000, "The number of rotated audit logs that are kept.");
}

void AuditFields::Member(std::string_view key, std::string_view value, bool quoted) {
  const size_t start = json_.size();
  const size_t quote = quoted ? 1 : 0;
  json_.append(key.size() + value.size() + 4 + 2 * quote, '"');
  json_[start] = ',';
  key.copy(&json_[start + 2], key.size());
  json_[start + key.size() + 3] = ':';
  value.copy(&json_[start + key.size() + 4 + quote], value.size());
}

AuditFields& AuditFields::Text(std::string_view key, std::string_view value) {
  if (value.size() > kMaxTextBytes || NeedsEscapes(value)) {
    Member(key, JsonEscaped(Abbreviated(value, kMaxTextBytes)), true);
  } else if (!value.empty()) {
    Member(key, value, true);
  }
  return *this;
}

AuditFields& AuditFields::Number(std::string_view key, uint64_t value) {
  const fmt::format_int digits(value);
  Member(key, {digits.data(), digits.size()}, false);
  return *this;
}

AuditFields& AuditFields::Flag(std::string_view key, bool value) {
  Member(key, value ? "true" : "false", false);
  return *this;
}

AuditFields& AuditFields::Add(const AuditFields& other) {
  json_ += other.json_;
  return *this;
}

Task<Status> AuditLog::Open() {
  if (!enabled()) co_return Status();
  const auto file = co_await env_.fs().Open(options_.path, OpenMode::kCreate);
  if (file || file.error().code == Code::kNoSpace) co_return Status();
  co_return Fail(Error(Code::kInvalidArgument, "audit_log cannot be used: " + file.error().message)
                     .WithNextStep("name a file in an existing directory that this server may write to"));
}

void AuditLog::Write(const AuditFields& fields) {
  if (!enabled()) return;
  if (unreported_ > 0 || queue_.size() + writing_.size() >= options_.queue_bytes) {
    ++dropped_;
    ++unreported_;
    return;
  }
  Queue(fields);
  if (!std::exchange(draining_, true)) env_.Spawn(Drain());
}

void AuditLog::AuthenticationFailed(const AuthenticationFailure& failure) {
  Write(AuditFields()
            .Text("claimed_user", Abbreviated(failure.user))
            .Text("auth", failure.method)
            .Text("address", failure.address)
            .Text("op", "AUTHENTICATE")
            .Text("protocol", failure.protocol)
            .Text("result", CodeName(Code::kPermissionDenied))
            .Text("reason", failure.reason));
}

void AuditLog::Queue(const AuditFields& fields) {
  const int64_t now_ms = std::max<int64_t>(env_.WallNanos() / 1'000'000, 0);
  if (std::exchange(prefix_ms_, now_ms) != now_ms) {
    prefix_ = fmt::format(R"({{"time":"{}.{:03}Z")", FormatUtc(now_ms * 1'000'000, "%FT%T"), now_ms % 1000);
  }
  queue_.append(prefix_).append(fields.json()).append("}\n");
  ++lines_;
}

Task<> AuditLog::Drain() {
  while (writing_.size() > 0 || !queue_.empty() || unreported_ > 0) {
    if (writing_.size() == 0) {
      if (flushes_ == 0) (void)co_await hurry_.WaitFor(kCollectFor);
      if (unreported_ > 0) Queue(AuditFields().Text("op", "DROPPED").Number("lines", std::exchange(unreported_, 0)));
      writing_ = Buffer::Copy(queue_);
      queue_.clear();
    }
    Status written = co_await WriteSome();
    if (written && !problem_) PICKET_LOG(env_, kInfo, "the audit log {} is being written again", options_.path);
    if (!written && problem_) {
      PICKET_LOG(env_, kError,
                 "the audit log cannot be written: {}; check its disk, because lines are dropped once {} MiB wait",
                 written.error().message, options_.queue_bytes >> 20);
    }
    problem_ = std::move(written);
    if (!problem_) (void)co_await hurry_.WaitFor(kRetryAfter);
  }
  draining_ = false;
  idle_.NotifyAll();
}

// The file is opened each time, so that an operator can move or delete it.
Task<Status> AuditLog::WriteSome() {
  PICKET_CO_ASSIGN(opened, co_await env_.fs().Open(options_.path, OpenMode::kCreate));
  File& file = *opened;
  PICKET_CO_ASSIGN(size, co_await EndLastLine(&file));
  const uint64_t room = options_.rotate_bytes - std::min(size, options_.rotate_bytes);
  size_t last = writing_.view().substr(0, room).rfind('\n');
  if (last == std::string_view::npos) {
    if (size > 0) co_return co_await Rotate();
    last = writing_.view().find('\n');
  }
  Status written = co_await file.WriteAt(size, writing_.Slice(0, last + 1));
  if (written) written = co_await file.Sync();
  if (written && size == 0) written = co_await env_.fs().SyncDir(EnclosingDirectory(options_.path));
  if (written) {
    writing_ = writing_.Slice(last + 1, writing_.size() - last - 1);
  } else {
    [[maybe_unused]] const Status undone = co_await file.Truncate(size);  // if not, lines appear twice
  }
  co_return written;
}

// Shifts only as far as the first gap, so that repeating an interrupted rotation loses no further file.
Task<Status> AuditLog::Rotate() {
  const auto name = [this](int64_t age) { return age == 0 ? options_.path : fmt::format("{}.{}", options_.path, age); };
  int64_t gap = 1;
  for (; gap < options_.keep; ++gap) {
    if (!co_await env_.fs().Exists(name(gap))) break;
  }
  for (; gap > 0; --gap) PICKET_CO_TRY(co_await env_.fs().Rename(name(gap - 1), name(gap)));
  co_return Status();
}

Task<> AuditLog::Flush() {
  if (!draining_) co_return;
  ++flushes_;
  hurry_.NotifyAll();
  (void)co_await idle_.WaitFor(kFlushTimeout);
  --flushes_;
}

void AuditLog::Measure(MetricsPage* page) const {
  if (!enabled()) return;
  page->Counter("picket_audit_lines_total", "Lines queued for the audit log.", static_cast<double>(lines_));
  page->Counter("picket_audit_dropped_lines_total", "Lines dropped because the audit log's queue was full.",
                static_cast<double>(dropped_));
  page->Gauge("picket_audit_failing", "1 while the audit log cannot be written.", problem_ ? 0 : 1);
}

}  // namespace picket
