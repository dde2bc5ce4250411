#include "master/operations/disaster/metadata_outline.h"

#include "common/base/crc32c.h"
#include "master/metadata/store/backup_format.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/store/meta_log.h"
#include "master/operations/security/principals.h"

namespace picket {

bool MetadataOutline::IsWanted(std::string_view key, std::string_view value) {
  if (key.starts_with(keys::kSecurity) && key.starts_with(Principals::PrincipalRows())) {
    proto::Principal principal;
    return principal.ParseFromString(std::string(value)) && principal.role() == proto::Principal::USER &&
           principal.superuser() && !principal.revoked();
  }
  return key.starts_with(keys::kActivations) || key.starts_with(keys::kKnownServers) ||
         key.starts_with(keys::kCounters) || (key.starts_with(keys::kSecurity) && key == Principals::StateKey());
}

Status MetadataOutline::AddRows(std::string_view rows) {
  for (std::string_view key, value; !rows.empty();) {
    PICKET_TRY(BackupPages::TakeRow(&rows, &key, &value));
    if (key.starts_with(keys::kLog)) position_ = {keys::LastNumber(key), Crc32c(value)};
    if (IsWanted(key, value)) rows_[std::string(key)] = value;
  }
  return {};
}

MetadataOutline::Fit MetadataOutline::Follow(const std::string& entry) {
  record::LogEntry parsed;
  if (!parsed.ParseFromString(entry)) return Fit::kLater;
  if (parsed.revision() <= position_.revision) return Fit::kOld;
  if (!MetaLog::Follows(parsed, position_)) return Fit::kLater;
  position_ = {parsed.revision(), Crc32c(entry)};
  for (const record::Row& row : parsed.rows()) {
    rows_.erase(row.key());
    if (!row.remove() && IsWanted(row.key(), row.value())) rows_[row.key()] = row.value();
  }
  return Fit::kNext;
}

record::Activation MetadataOutline::LastActivation() const {
  record::Activation last;
  for (auto row = rows_.lower_bound(keys::kActivations);
       row != rows_.end() && row->first.starts_with(keys::kActivations); ++row) {
    if (!last.ParseFromString(row->second)) last.Clear();
  }
  return last;
}

uint64_t MetadataOutline::Counter(std::string_view name) const {
  const auto row = rows_.find(keys::Counter(name));
  return row == rows_.end() ? 0 : keys::DecodeU64(row->second);
}

proto::SecurityState MetadataOutline::Security() const {
  proto::SecurityState state;
  const auto row = rows_.find(Principals::StateKey());
  if (row != rows_.end() && !state.ParseFromString(row->second)) state.Clear();
  return state;
}

std::vector<proto::Hop> MetadataOutline::Chunkservers() const {
  std::vector<proto::Hop> servers;
  for (auto row = rows_.lower_bound(keys::kKnownServers);
       row != rows_.end() && row->first.starts_with(keys::kKnownServers); ++row) {
    if (proto::ServerReport server; server.ParseFromString(row->second)) servers.push_back(server.hop());
  }
  return servers;
}

std::vector<std::string> MetadataOutline::Superusers() const {
  const std::string prefix = Principals::PrincipalRows();
  std::vector<std::string> names;
  for (auto row = rows_.lower_bound(prefix); row != rows_.end() && row->first.starts_with(prefix); ++row) {
    if (proto::Principal user; user.ParseFromString(row->second)) names.push_back(user.name());
  }
  return names;
}

}  // namespace picket
