#include "client/mount/fuse/program/job_tag.h"

#include <fmt/format.h>

#include "common/base/crc32c.h"
#include "common/identity/sequencer_text.h"

namespace picket::fuse {

Status TagJob(Settings* settings) {
  if (!settings->volume.id.empty()) {
    settings->job_tag = fmt::format("@job-volume{:08x}", Crc32c(settings->volume.id));
    settings->source += settings->job_tag;
    return {};
  }
  std::vector<std::string>& sequencers = settings->mount.sequencers;
  PICKET_ASSIGN(own, ParseSequencer(sequencers.empty() ? "" : sequencers.back()));
  std::erase_if(sequencers, [&own](const std::string& text) {
    const auto outer = ParseSequencer(text);
    return outer && outer->cluster() != own.cluster();
  });
  settings->job_tag = fmt::format("@job-{:08x}-{:x}-{:016x}", Crc32c(own.cluster()), own.inode(), own.generation());
  settings->source += settings->job_tag;
  return {};
}

bool IsOfJob(std::string_view source) { return source.contains(":/@job-") || source.contains("/data@job-volume"); }

bool IsOfEarlierJob(std::string_view source, std::string_view tag) {
  if (source.size() < tag.size() || tag.starts_with("@job-volume")) return false;
  const std::string_view other = source.substr(source.size() - tag.size());
  return other.starts_with(tag.substr(0, tag.rfind('-') + 1)) && other < tag;
}

}  // namespace picket::fuse
