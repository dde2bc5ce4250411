#include "client/cli/mirror/object_steps.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "client/blocking/mirror_calls.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

using proto::EntrySettings;

uint32_t FactorOf(const EntrySettings& settings) {
  if (settings.local_replication()) return 0;
  return settings.replication() != 0 ? settings.replication() : settings.actual_replication();
}

std::optional<uint64_t> RetentionOf(const EntrySettings& settings) {
  return settings.has_trash_retention_ms() ? std::optional(settings.trash_retention_ms()) : std::nullopt;
}

std::optional<std::string> CodingOf(const EntrySettings& settings) {
  return settings.has_coding() ? std::optional(settings.coding().SerializeAsString()) : std::nullopt;
}

// One entry. The first request sets what it can, and tells what the copy has of the rest.
class EntryCopy {
 public:
  EntryCopy(Context& context, client::Client& to, const EntryRules& rules, const std::string& target,
            proto::XattrResponse source)
      : context_(context), to_(to), rules_(rules), source_(std::move(source)) {
    request_.set_action(proto::XattrRequest::SET_OBJECT);
    request_.set_path(target);
    *request_.mutable_object() = source_.object();
    *request_.mutable_settings() = source_.settings();
  }

  client::Result<> Run(bool directory) {
    const uint32_t factor = FactorOf(source_.settings());
    const bool is_minimum = !directory && source_.settings().replication() == 0 && factor == rules_.source_servers;
    if (!rules_.as_stored) {
      request_.mutable_settings()->set_replication(
          directory ? factor : rules_.WantedFactor(source_.settings().replication(), factor));
      request_.mutable_settings()->clear_local_replication();
    }
    PICKET_ASSIGN(copy, CallMaster(to_, request_));
    if (is_minimum && copy.settings().actual_replication() > request_.settings().replication()) {
      request_.mutable_settings()->set_replication(copy.settings().actual_replication());
      changed_ = true;
    }
    auto done = directory ? SetDefaults(copy.settings()) : SetFactor(copy.settings());
    if (done && directory) done = SetCoding(copy.settings());
    if (!done || !changed_) return done;
    // Those changes have turned a prefix into a directory, and have outdated the note of the source's factor.
    return OutcomeOf(CallMaster(to_, request_));
  }

 private:
  uint32_t GivenFactor() const {
    if (rules_.as_stored) return source_.settings().actual_replication();
    return std::min(request_.settings().replication(), rules_.max_replication);
  }

  // A copy may have a policy of its own, such as a cheaper code. So it loses only what its source has lost.
  template <class Value>
  bool Follows(const EntrySettings& copy, Value (*of)(const EntrySettings&)) const {
    const Value wanted = of(source_.settings());
    return wanted != of(copy) && (rules_.as_stored || wanted != Value() || of(source_.earlier()) != Value());
  }

  client::Result<> SetFactor(const EntrySettings& copy) {
    const uint32_t factor = rules_.as_stored ? GivenFactor() : rules_.GivenFactor(request_.settings().replication());
    if (factor == copy.actual_replication()) return {};
    changed_ = true;
    return OutcomeOf(to_.SetReplication(request_.path(), factor));
  }

  client::Result<> SetDefaults(const EntrySettings& copy) {
    client::DirectoryDefaults defaults;
    const bool has_factor = GivenFactor() != 0 || rules_.as_stored || FactorOf(source_.earlier()) != 0;
    uint32_t factor = has_factor ? GivenFactor() : FactorOf(copy);
    if (factor == 0 && request_.path() == rules_.top && rules_.local_replication != 0) {
      factor = rules_.local_replication;
      request_.mutable_settings()->set_local_replication(true);
    }
    if (factor != copy.actual_replication()) defaults.replication = factor;
    changed_ = changed_ || (request_.settings().local_replication() && !copy.local_replication());
    if (Follows(copy, +[](const EntrySettings& settings) { return settings.chunk_size(); })) {
      defaults.chunk_size = source_.settings().chunk_size();
    }
    const bool retention = Follows(copy, RetentionOf);
    if (retention) defaults.trash_retention_ms = RetentionOf(source_.settings());
    defaults.inherit_trash_retention = retention && !defaults.trash_retention_ms;
    if (!defaults.replication && !defaults.chunk_size && !retention) return {};
    changed_ = true;
    return OutcomeOf(to_.SetDefaults(request_.path(), defaults));
  }

  client::Result<> SetCoding(const EntrySettings& copy) {
    if (!Follows(copy, CodingOf)) return {};
    changed_ = true;
    const EntrySettings& wanted = source_.settings();
    auto set = SetWireCoding(to_, request_.path(), wanted.has_coding() ? std::optional(wanted.coding()) : std::nullopt);
    if (set || set.error().kind != client::ErrorKind::kPermissionDenied) return set;
    context_.Warn(request_.path(), "not carried: its coding policy: " + set.error().ToString());
    return {};
  }

  Context& context_;
  client::Client& to_;
  const EntryRules& rules_;
  const proto::XattrResponse source_;
  proto::XattrRequest request_;
  bool changed_ = false;
};

}  // namespace

uint32_t EntryRules::WantedFactor(uint32_t noted, uint32_t actual) const {
  if (noted != 0) return noted;
  return actual == source_servers ? std::max(actual, default_replication) : actual;
}

uint32_t EntryRules::GivenFactor(uint32_t wanted) const {
  return replication != 0 ? replication : std::min(wanted, max_replication);
}

client::Result<> CopyEntryState(Context& context, client::Client& from, client::Client& to, const EntryRules& rules,
                                const std::string& source, const std::string& target, bool directory, bool present) {
  proto::XattrRequest request;
  request.set_path(source);
  request.mutable_object();
  request.mutable_settings();
  if (directory && present) request.set_earlier(rules.base);
  PICKET_ASSIGN(state, CallMaster(from, request));
  if (!present && state.object().ByteSizeLong() + state.settings().ByteSizeLong() == 0) return {};
  return EntryCopy(context, to, rules, target, std::move(state)).Run(directory);
}

void AddObjectSteps(Context& context, client::Client& from, client::Client& to, const EntryRules& rules,
                    const std::string& source, const std::string& target, PlanSteps* steps) {
  // It comes last, because any other change turns a prefix into a directory.
  for (auto* step : {&steps->finish_file, &steps->finish_directory}) {
    *step = [&context, &from, &to, rules, source, target,
             rest = std::move(*step)](const PlannedItem& item) -> client::Result<> {
      auto finished = rest(item);
      if (!finished || IsSpecial(item.special) || !IsWithin(item.source, source)) return finished;
      // A directory that was made under a temporary name has its own by now.
      const std::string path = item.directory ? target + item.source.substr(source.size()) : item.target;
      return CopyEntryState(context, from, to, rules, item.source, path, item.directory, item.present);
    };
  }
}

}  // namespace picket::cli
