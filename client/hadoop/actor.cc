#include "client/hadoop/actor.h"

#include <fmt/format.h>

#include "client/hadoop/reserved_paths.h"
#include "common/base/printable.h"
#include "common/base/utf8.h"

namespace picket::hadoop_rules {

Status CheckText(std::string_view what, std::string_view text) {
  if (IsUtf8(text)) return {};
  return Fail(Code::kInvalidArgument, fmt::format("{} '{}' is not UTF-8", what, Printable(Abbreviated(text))));
}

Status CheckPath(std::string_view path) {
  PICKET_TRY(CheckText("the path", path));
  if (!path.starts_with('/')) {
    return Fail(Code::kInvalidArgument, fmt::format("the path '{}' is not absolute", Printable(Abbreviated(path))));
  }
  return {};
}

Status Actor::About(const std::string& text) {
  request.path = text;
  PICKET_TRY(CheckPath(text));
  path = names.Stored(MasterPath(text));
  // As in HDFS, other operations simply find nothing there.
  const bool changes = IsOneOf(request.operation, "create mkdirs rename rename2 delete setpermission setowner");
  return changes ? CheckNotReserved(path) : Status();
}

}  // namespace picket::hadoop_rules
