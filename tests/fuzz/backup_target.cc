// A backup of the metadata, as a failing disk or a stranger leaves it.
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "master/metadata/store/backup_format.h"
#include "tests/fuzz/target.h"

namespace picket::fuzz {
namespace {

ClusterSecret Secret() { return {"00000000000000aa", std::string(kSecretBytes, 's')}; }

void CheckPage(std::string_view input) {
  if (input.size() < BackupPages::kHeader) return;
  const std::string_view header = input.substr(0, BackupPages::kHeader);
  const auto size = BackupPages::RowBytes(header);
  if (size) (void)BackupPages().Check(header, input.substr(BackupPages::kHeader, *size));
  // The same rows under a checksum that fits.
  const std::string_view rows = input.substr(BackupPages::kHeader);
  std::string fixed;
  PutFixed(&fixed, static_cast<uint32_t>(rows.size()));
  PutFixed(&fixed, Crc32c(rows));
  BackupPages pages;
  if (pages.Check(fixed, rows)) PICKET_CHECK(pages.bytes() == input.size());
}

void ReadBackup(std::string_view input) {
  if (auto manifest = ParseManifest(input, Secret(), "manifest")) {
    auto again = ParseManifest(FormatManifest(*manifest, Secret()), Secret(), "manifest");
    PICKET_CHECK(again && again->revision == manifest->revision && again->crc == manifest->crc);
  }
  CheckPage(input);
}

std::vector<std::string> Backups() {
  BackupManifest manifest;
  manifest.cluster = Secret().cluster;
  manifest.epoch = Epoch{3, 4};
  manifest.revision = 5;
  BackupPages pages;
  pages.Add("key", "value");
  pages.Add("another", "");
  return {FormatManifest(manifest, Secret()), pages.Take()};
}

}  // namespace

const Target kBackup = {"backup", "the manifest and a page of a backup of the metadata", ReadBackup, Backups, 5000};

}  // namespace picket::fuzz
