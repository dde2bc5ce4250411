#include "tests/sim/checkers/volume_model.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

namespace picket::sim {
namespace {

std::optional<std::string> ComplaintAbout(const VolumeModel::Names& names, const FoundFiles& found) {
  if (!std::ranges::equal(std::views::keys(names), std::views::keys(found))) {
    return fmt::format("the names are [{}], and not [{}]", fmt::join(std::views::keys(found), " "),
                       fmt::join(std::views::keys(names), " "));
  }
  for (const auto& [path, file] : names) {
    const FoundFile& there = found.at(path);
    if (file->inode != 0 && file->inode != there.inode) return path + " is another file";
    if (there.mode != file->mode && there.mode != file->attempted_mode) {
      return fmt::format("{} has the mode {:o}, and not {:o}", path, there.mode, file->mode);
    }
    if (const auto complaint = file->Complaint(there.content)) return path + " " + *complaint;
  }
  return std::nullopt;
}

}  // namespace

void VolumeFile::Accept() {
  const auto& [offset, bytes] = unsynced_.back();
  accepted_.resize(bytes.empty() ? offset : std::max(accepted_.size(), offset + bytes.size()));
  accepted_.replace(offset, bytes.size(), bytes);
  if (bytes.empty()) {
    reserved = std::min(reserved, offset);
  } else if (offset <= reserved) {
    reserved = std::max(reserved, offset + bytes.size());
  }
}

void VolumeFile::Sync() {
  if (!unsynced_.empty()) synced_ = accepted_;
  unsynced_.clear();
}

std::optional<std::string> VolumeFile::Complaint(std::string_view found) const {
  if (found == accepted_) return std::nullopt;
  uint64_t shortest = synced_.size();
  uint64_t longest = synced_.size();
  for (const auto& [offset, bytes] : unsynced_) {
    if (bytes.empty()) shortest = std::min(shortest, offset);
    longest = std::max(longest, offset + bytes.size());
  }
  if (found.size() < shortest || found.size() > longest) {
    return fmt::format("has {} bytes, and its holder has left {} to {}", found.size(), shortest, longest);
  }
  for (uint64_t at = 0; at < found.size(); ++at) {
    if ((at < synced_.size() && synced_[at] == found[at]) || (at >= shortest && found[at] == '\0')) continue;
    const auto wrote = [&](const Change& change) {
      return at >= change.offset && at - change.offset < change.bytes.size() &&
             change.bytes[at - change.offset] == found[at];
    };
    if (std::ranges::none_of(unsynced_, wrote)) {
      return fmt::format("has at {} of {} a byte that is neither synced nor of the {} later changes", at, found.size(),
                         unsynced_.size());
    }
  }
  return std::nullopt;
}

VolumeModel VolumeModel::Of(const FoundFiles& found) {
  VolumeModel model;
  std::map<uint64_t, std::shared_ptr<VolumeFile>> by_inode;
  for (const auto& [path, there] : found) {
    std::shared_ptr<VolumeFile>& file = by_inode[there.inode];
    if (!file) file = std::make_shared<VolumeFile>(there.content);
    file->inode = there.inode;
    file->mode = there.mode;
    model.names[path] = file;
  }
  return model;
}

std::optional<std::string> VolumeModel::Complaint(const FoundFiles& found) const {
  if (attempted && !ComplaintAbout(*attempted, found)) return std::nullopt;
  return ComplaintAbout(names, found);
}

std::optional<std::string> DifferenceOf(std::string_view found, std::string_view expected) {
  if (found == expected) return std::nullopt;
  return fmt::format("has {} bytes where {} were accepted, and they differ from byte {} on", found.size(),
                     expected.size(), std::ranges::mismatch(found, expected).in1 - found.begin());
}

}  // namespace picket::sim
