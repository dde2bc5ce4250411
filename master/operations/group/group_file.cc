#include "master/operations/group/group_file.h"

#include <fmt/format.h>

#include <sstream>

#include "common/identity/cluster_secret.h"

namespace picket {

std::string FormatGroupFile(const GroupFile& file) {
  return fmt::format("{}\n{}\n", file.id, file.pending ? "pending" : "member");
}

Task<Result<std::optional<GroupFile>>> ReadGroupFile(Fs* fs, std::string master_dir) {
  const std::string path = master_dir + "/" + std::string(kGroupFile);
  constexpr size_t kMaxBytes = 1 << 10;
  const auto file = co_await fs->Open(path, OpenMode::kReadOnly);
  if (!file && file.error().code == Code::kNotFound) co_return std::nullopt;
  if (!file) co_return Fail(file.error());
  const Buffer buffer = Buffer::Allocate(kMaxBytes + 1);
  PICKET_CO_ASSIGN(size, co_await (*file)->ReadAt(0, buffer));
  // An operator may have copied it through an editor or a terminal.
  std::string_view text = buffer.view().substr(0, size);
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
  std::string id, state, rest;
  std::istringstream(std::string(text)) >> id >> state >> rest;
  if (size <= kMaxBytes && IsClusterId(id) && (state == "pending" || state == "member") && rest.empty()) {
    co_return GroupFile{id, state == "pending"};
  }
  co_return Fail(Error(Code::kCorrupt, path + " does not name a group of masters")
                     .WithNextStep("copy that file from another member's directory"));
}

}  // namespace picket
