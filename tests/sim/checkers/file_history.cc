#include "tests/sim/checkers/file_history.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <string_view>

#include "tests/sim/checkers/volume_model.h"

namespace picket::sim {
namespace {

using CallKind = FileCall::Kind;

bool StoresBytes(const FileCall& call) {
  return call.kind == CallKind::kClose || call.kind == CallKind::kSync || call.kind == CallKind::kRename;
}

bool ChangesBytes(const FileCall& call) { return call.kind == CallKind::kWrite || call.kind == CallKind::kTruncate; }

bool ShowsEffect(const StoredFile& found, const FileCall& call) {
  constexpr size_t kTellingBytes = 8;  // fewer could match by chance
  if (call.kind == CallKind::kRename) return found.name == call.text;
  return call.kind == CallKind::kWrite && call.text.size() >= kTellingBytes && call.number < found.content.size() &&
         std::string_view(found.content).substr(call.number).starts_with(call.text.substr(0, kTellingBytes));
}

std::string CallText(const FileCall& call) {
  switch (call.kind) {
    case CallKind::kCreate:
      return fmt::format("create({:o})", call.number);
    case CallKind::kWrite:
      return fmt::format("write({}+{})", call.number, call.text.size());
    case CallKind::kTruncate:
      return fmt::format("truncate({})", call.number);
    case CallKind::kChmod:
      return fmt::format("chmod({:o})", call.number);
    case CallKind::kChown:
      return "chown";
    case CallKind::kSetTimes:
      return "utimens";
    case CallKind::kRename:
      return "rename";
    case CallKind::kSync:
      return "sync";
    case CallKind::kClose:
      return "close";
  }
  return "";
}

using AttributeTexts = std::map<std::string, std::string>;

AttributeTexts AttributesSetBy(const FileCall& call) {
  const std::string mode = fmt::format("{:o}", call.number);
  const std::string number = std::to_string(call.number);
  switch (call.kind) {
    case CallKind::kCreate:
      return {{"name", call.text}, {"mode", mode}};
    case CallKind::kRename:
      return {{"name", call.text}};
    case CallKind::kChmod:
      return {{"mode", mode}};
    case CallKind::kChown:
      return {{"owner", number + ":" + number}};
    case CallKind::kSetTimes:
      return {{"access time", number}};
    default:
      return {};
  }
}

AttributeTexts AttributesShownBy(const StoredFile& found) {
  return {{"name", found.name},
          {"mode", fmt::format("{:o}", found.mode)},
          {"owner", found.owner + ":" + found.group},
          {"access time", std::to_string(found.atime_ns)}};
}

}  // namespace

std::optional<FileHistory::Fault> FileHistory::Judge(Look look, const StoredFile* found) {
  const Progress progress = ProgressAt(look, found);
  const auto fault = [&](const char* invariant, const std::string& what) {
    constexpr size_t kToldCalls = 10;
    std::string told;
    for (size_t i = progress.begun - std::min(progress.begun, kToldCalls); i < progress.begun; ++i) {
      told += fmt::format("{} {} at {:.3f} s", told.empty() ? "" : ",", CallText(calls_[i].call),
                          std::chrono::duration<double>(calls_[i].begun).count());
    }
    return Fault{invariant, fmt::format("after {} of {} calls, it {}. The last calls:{}", progress.counted,
                                        progress.begun, what, told)};
  };
  if (found == nullptr) {
    if (progress.counted == 0) return std::nullopt;
    return fault("closed-lost", "is missing");
  }
  if (const auto wrong = WrongContent(progress, *found)) return fault("closed-lost", *wrong);
  if (const auto wrong = WrongAttribute(progress, *found)) return fault("attribute-lost", *wrong);
  if (const auto wrong = WrongTime(progress, *found)) return fault("attribute-lost", *wrong);
  const size_t hash = std::hash<std::string>()(found->content);
  if (content_hashes_.try_emplace(found->mtime_ns, hash).first->second == hash) return std::nullopt;
  return fault("time-reused", fmt::format("has the time {}, which it also had with other bytes", found->mtime_ns));
}

FileHistory::Progress FileHistory::ProgressAt(Look look, const StoredFile* found) const {
  Progress progress;
  size_t stored = 0;
  for (const auto& [call, begun, succeeded] : calls_) {
    if (begun > look.end) break;
    ++progress.begun;
    if (StoresBytes(call)) stored = progress.begun;
    if (succeeded <= look.begin || (found != nullptr && ShowsEffect(*found, call))) {
      progress.counted = progress.begun;
      progress.stored = stored;
    }
  }
  return progress;
}

std::optional<std::string> FileHistory::WrongContent(Progress progress, const StoredFile& found) const {
  VolumeFile model;
  for (size_t i = 0; i < progress.begun; ++i) {
    if (const FileCall& call = calls_[i].call; ChangesBytes(call)) {
      model.Attempt({call.number, call.text});
      model.Accept();
    }
    if (i + 1 == progress.stored) model.Sync();
  }
  return model.Complaint(found.content);
}

std::optional<std::string> FileHistory::WrongAttribute(Progress progress, const StoredFile& found) const {
  std::map<std::string, std::vector<std::string>> allowed;  // of the attributes that a counted call has set
  for (size_t i = 0; i < progress.begun; ++i) {
    for (const auto& [attribute, value] : AttributesSetBy(calls_[i].call)) {
      if (i < progress.counted) {
        allowed[attribute] = {value};
      } else if (allowed.contains(attribute)) {
        allowed[attribute].push_back(value);
      }
    }
  }
  const AttributeTexts shown = AttributesShownBy(found);
  for (const auto& [attribute, values] : allowed) {
    if (std::ranges::find(values, shown.at(attribute)) != values.end()) continue;
    return fmt::format("has the {} {}, and not {}", attribute, shown.at(attribute), fmt::join(values, " or "));
  }
  return std::nullopt;
}

// The call that gave the file its time must not precede one that has surely changed it. Any time that no call has
// named is taken for that of the latest change of bytes.
std::optional<std::string> FileHistory::WrongTime(Progress progress, const StoredFile& found) const {
  size_t named_by = 0;
  size_t last_change = 0;
  size_t surely_changed_by = 0;
  for (size_t i = 0; i < progress.begun; ++i) {
    const FileCall& call = calls_[i].call;
    if (call.kind == CallKind::kSetTimes) {
      if (static_cast<int64_t>(call.number) == found.mtime_ns) named_by = i;
      if (i < progress.counted) surely_changed_by = i;
    } else if (ChangesBytes(call)) {
      last_change = i;
      if (i < progress.stored || ShowsEffect(found, call)) surely_changed_by = i;
    }
  }
  if ((named_by != 0 ? named_by : last_change) >= surely_changed_by) return std::nullopt;
  return fmt::format("has the modification time {}, although call {} has {}", found.mtime_ns, surely_changed_by + 1,
                     ChangesBytes(calls_[surely_changed_by].call) ? "changed its bytes since" : "set another");
}

}  // namespace picket::sim
