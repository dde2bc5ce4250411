#include "master/metadata/namespace/special_files.h"

#include <fmt/format.h>

#include <string>

#include "common/base/mutation.h"

namespace picket {
namespace {

std::string DescribeSpecialFile(const proto::SpecialFile& special) {
  switch (special.kind()) {
    case proto::SpecialFile::SYMLINK:
      return "a symbolic link to " + Quoted(special.target());
    case proto::SpecialFile::FIFO:
      return "a FIFO";
    case proto::SpecialFile::SOCKET:
      return "a socket";
    case proto::SpecialFile::CHARACTER_DEVICE:
      return fmt::format("a character device ({}, {})", special.device_major(), special.device_minor());
    case proto::SpecialFile::BLOCK_DEVICE:
      return fmt::format("a block device ({}, {})", special.device_major(), special.device_minor());
    default:
      return "a special file";
  }
}

}  // namespace

bool IsDevice(const proto::SpecialFile& special) {
  return special.kind() == proto::SpecialFile::CHARACTER_DEVICE || special.kind() == proto::SpecialFile::BLOCK_DEVICE;
}

Status CheckSpecialFile(const proto::SpecialFile& special) {
  if (special.kind() == proto::SpecialFile::UNKNOWN || !proto::SpecialFile::Kind_IsValid(special.kind())) {
    return Fail(Code::kInvalidArgument,
                fmt::format("there is no special file of kind {}", static_cast<int>(special.kind())));
  }
  if (!IsDevice(special) && (special.device_major() != 0 || special.device_minor() != 0)) {
    return Fail(Code::kInvalidArgument, "only a device has device numbers");
  }
  const std::string& target = special.target();
  if (special.kind() != proto::SpecialFile::SYMLINK) {
    return target.empty() ? Status() : Fail(Code::kInvalidArgument, "only a symbolic link has a target");
  }
  if (target.size() > kMaxSymlinkTargetBytes) {
    return Fail(
        Error(Code::kInvalidArgument, fmt::format("the target of the symbolic link has {} bytes; the limit is {}",
                                                  target.size(), kMaxSymlinkTargetBytes))
            .WithDetail(ErrorDetail::kNameTooLong));
  }
  if (target.empty() || target.contains('\0')) {
    return Fail(Code::kInvalidArgument, "the target of a symbolic link must not be empty or contain a NUL byte");
  }
  return {};
}

Status CheckHasContent(const Entry& entry, std::string_view subject) {
  if (!entry.inode.has_special() || PICKET_MUTANT(special_no_content)) return {};
  const proto::SpecialFile& special = entry.inode.special();
  return Fail(
      Error(Code::kUnsupported, fmt::format("{} is {}, and has no content", subject, DescribeSpecialFile(special)))
          .WithDetail(ErrorDetail::kSpecialFile)
          .WithNextStep(special.kind() == proto::SpecialFile::SYMLINK
                            ? "use the path of its target, or open it on a mount (picket mount)"
                            : "open it on a mount (picket mount)"));
}

}  // namespace picket
