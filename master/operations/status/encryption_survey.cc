#include "master/operations/status/encryption_survey.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/printable.h"

namespace picket {

void EncryptionSurvey::Add(const std::string& server, const EncryptionReports& directories) {
  for (const proto::DirectoryEncryption& directory : directories) {
    ++directories_[EncryptionName(directory.kind())];
    if (!directory.locked() && (!required_ || IsEncrypted(directory))) continue;
    std::string_view state = "is not encrypted";
    if (directory.kind() != proto::DirectoryEncryption::NONE) state = "is on a disk whose encryption is unknown";
    if (directory.locked()) state = "is locked";
    if (++failures_ > kMaxFindingsPerCheck) continue;
    findings_.push_back(
        fmt::format("the {} {} of {} {}", Printable(directory.purpose()), Printable(directory.path()), server, state));
  }
}

void EncryptionSurvey::Judge(CheckResults& results) const {
  for (const std::string& finding : findings_) results.Report("encryption", finding);
  results["encryption"].set_failures(failures_);
  std::string summary = required_ ? "required" : "not required";
  std::string_view separator = "; directories: ";
  for (const auto& [kind, count] : directories_) {
    summary += fmt::format("{}{} {}", std::exchange(separator, ", "), count, kind);
  }
  if (foreign_etcd_) summary += "; the disks of your own etcd are not examined";
  results["encryption"].set_summary(summary);
}

}  // namespace picket
