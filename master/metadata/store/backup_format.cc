#include "master/metadata/store/backup_format.h"

#include <fmt/format.h>

#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/hex.h"
#include "common/base/mutation.h"
#include "common/base/number.h"
#include "common/identity/data_dir.h"
#include "common/obs/toml.h"

namespace picket {
namespace {

constexpr uint64_t kFormat = kMasterFormat;  // as that of the directory whose rows it has
constexpr std::string_view kProofKey = "proof = ";
constexpr std::string_view kLabel = "picket metadata backup\n";

std::string Proof(std::string_view text, const ClusterSecret& secret) {
  return BytesToHex(HmacSha256(secret.key, std::string(kLabel).append(text)));
}

using Values = std::map<std::string, TomlValue>;

bool Take(const Values& values, const char* key, std::string* out) {
  const auto it = values.find(key);
  if (it == values.end() || it->second.kind != TomlValue::Kind::kString) return false;
  *out = it->second.text;
  return true;
}

template <class T>
bool Take(const Values& values, const char* key, T* out) {
  const auto it = values.find(key);
  if (it == values.end() || it->second.kind != TomlValue::Kind::kInteger) return false;
  const auto number = ParseNumber<T>(it->second.text);
  if (number) *out = *number;
  return number.has_value();
}

bool TakeId(const Values& values, const char* key, uint64_t* out) {
  std::string text;
  return Take(values, key, &text) && FromHex(text, out);
}

}  // namespace

std::string BackupRowsFile(uint64_t backup) { return "rows-" + ToHex(backup); }

std::string FormatManifest(const BackupManifest& m, const ClusterSecret& secret) {
  std::string text = fmt::format(
      "# A backup of the metadata of a Picket cluster: `picket-master restore --from` takes its directory.\n"
      "format = {}\ncluster = {}\nbackup = \"{}\"\nepoch = {}\nepoch_nonce = \"{}\"\nrevision = {}\ninodes = {}\n"
      "rows = {}\nbytes = {}\ncrc = {}\nmade_ns = {}\nrunning_ns = {}\n",
      kFormat, TomlQuote(m.cluster), ToHex(m.backup), m.epoch.number, ToHex(m.epoch.nonce), m.revision, m.inodes, m.rows,
      m.bytes, m.crc, m.made_ns, m.running_ns);
  const std::string proof = Proof(text, secret);
  return text.append(kProofKey).append(TomlQuote(proof)).append("\n");
}

Result<BackupManifest> ParseManifest(std::string_view text, const ClusterSecret& secret, const std::string& where) {
  const auto damaged = [&] {
    return Fail(Error(Code::kCorrupt, where + " is not the manifest of a backup, or is damaged")
                    .WithNextStep("take another backup"));
  };
  auto values = ParseToml(text, where);
  uint64_t format = 0;
  if (!values || !Take(*values, "format", &format)) return damaged();
  if (format > kFormat) {
    return Fail(Error(Code::kUnsupported, fmt::format("{} has format {}, this release reads {}", where, format, kFormat))
                    .WithNextStep("restore it with the release that made it, or a newer one"));
  }
  BackupManifest m;
  std::string proof;
  if (!Take(*values, "cluster", &m.cluster) || !TakeId(*values, "backup", &m.backup) ||
      !Take(*values, "epoch", &m.epoch.number) || !TakeId(*values, "epoch_nonce", &m.epoch.nonce) ||
      !Take(*values, "revision", &m.revision) || !Take(*values, "inodes", &m.inodes) || !Take(*values, "rows", &m.rows) ||
      !Take(*values, "bytes", &m.bytes) || !Take(*values, "crc", &m.crc) || !Take(*values, "made_ns", &m.made_ns) ||
      !Take(*values, "proof", &proof)) {
    return damaged();
  }
  if (!Take(*values, "running_ns", &m.running_ns)) m.running_ns = m.made_ns;
  if (m.cluster != secret.cluster) {
    return Fail(Error(Code::kWrongCluster, fmt::format("{} is of cluster {}, the secret of {}", where, m.cluster,
                                                       secret.cluster))
                    .WithNextStep("give the secret of that cluster: each of its chunkservers has a copy"));
  }
  const std::string_view signed_text = text.substr(0, text.find(kProofKey));
  if (!ConstantTimeEqual(proof, Proof(signed_text, secret)) && !PICKET_MUTANT(backup_proof)) {
    return Fail(Error(Code::kWrongCluster, where + " is not signed with that secret, or was changed since")
                    .WithNextStep("give the secret that the cluster had then, or take another backup"));
  }
  return m;
}

// ---- pages -----------------------------------------------------------------------------------------

void BackupPages::Add(std::string_view key, std::string_view value) {
  PutFixed(&rows_, static_cast<uint32_t>(key.size()));
  PutFixed(&rows_, static_cast<uint32_t>(value.size()));
  rows_.append(key).append(value);
  ++count_;
}

std::string BackupPages::Take() {
  crc_ = Crc32c(rows_, crc_);
  std::string page;
  page.reserve(kHeader + rows_.size());
  PutFixed(&page, static_cast<uint32_t>(rows_.size()));
  PutFixed(&page, crc_);
  page += rows_;
  bytes_ += page.size();
  rows_.clear();
  return page;
}

Result<size_t> BackupPages::RowBytes(std::string_view header) {
  const size_t size = header.size() == kHeader ? LoadFixed<uint32_t>(header.data()) : kMaxPage + 1;
  if (size > kMaxPage) return Fail(Code::kCorrupt, "a page does not begin where one should");
  return size;
}

Status BackupPages::Check(std::string_view header, std::string_view rows) {
  crc_ = Crc32c(rows, crc_);
  bytes_ += header.size() + rows.size();
  if (LoadFixed<uint32_t>(header.data() + 4) != crc_ && !PICKET_MUTANT(backup_chain)) {
    return Fail(Code::kCorrupt, "a page does not match its checksum, or is not in its place");
  }
  for (std::string_view key, value; !rows.empty(); ++count_) PICKET_TRY(TakeRow(&rows, &key, &value));
  return {};
}

Status BackupPages::TakeRow(std::string_view* rows, std::string_view* key, std::string_view* value) {
  constexpr size_t kSizes = 8;
  if (rows->size() >= kSizes) {
    const uint64_t key_size = LoadFixed<uint32_t>(rows->data());
    const uint64_t value_size = LoadFixed<uint32_t>(rows->data() + 4);
    if (key_size + value_size <= rows->size() - kSizes) {
      *key = rows->substr(kSizes, key_size);
      *value = rows->substr(kSizes + key_size, value_size);
      rows->remove_prefix(kSizes + key_size + value_size);
      return {};
    }
  }
  return Fail(Code::kCorrupt, "a row is not whole");
}

}  // namespace picket
