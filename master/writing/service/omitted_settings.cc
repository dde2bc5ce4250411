#include "master/writing/service/omitted_settings.h"

#include <fmt/format.h>

#include "common/obs/units.h"
#include "master/metadata/namespace/quota/quotas.h"

namespace picket {
namespace {

// The options of `picket quota set`; empty without limits.
std::string QuotaOptionsOf(const auto& quota) {
  return (quota.has_max_names() ? fmt::format(" --names {}", quota.max_names()) : "") +
         (quota.has_max_bytes() ? " --bytes " + FormatSize(quota.max_bytes()) : "");
}

std::string PresentQuotaOptions(const Namespace& names, InodeId directory) {
  const auto quota = names.quotas().all().find(directory);
  return quota == names.quotas().all().end() ? "" : QuotaOptionsOf(quota->second);
}

}  // namespace

std::vector<std::string> OmittedSettings(const Namespace& names, const Entry& source, const Entry& restored) {
  const record::Inode& had = source.inode;
  const record::Inode& has = restored.inode;
  std::vector<std::string> omitted;
  if (had.public_read() && !has.public_read()) omitted.emplace_back("public reading; set the ACL public-read again");
  if (!source.is_directory()) return omitted;
  // Release 0.5.0 has noted no quota, so the table is all that is known of it.
  const std::string quota =
      had.has_noted_quota() ? QuotaOptionsOf(had.noted_quota()) : PresentQuotaOptions(names, source.id);
  if (!quota.empty() && PresentQuotaOptions(names, restored.id).empty()) {
    omitted.push_back(fmt::format("its quota; a superuser can set it again with 'picket quota set{}'", quota));
  }
  if (had.has_bucket_settings() && !has.has_bucket_settings()) {
    omitted.emplace_back("the bucket's policy, public listing, CORS rules or expiry rules; set them again");
  }
  if (had.has_coding() && !has.has_coding()) omitted.emplace_back("its coding policy; see 'picket attr set'");
  return omitted;
}

}  // namespace picket
