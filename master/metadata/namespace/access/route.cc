#include "master/metadata/namespace/access/route.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/printable.h"

namespace picket {

Status CheckRoute(const Namespace& names, const proto::Caller& caller, const proto::Route& route) {
  const auto at = names.Resolve(&caller, route.path(), Purpose::kId, Reveals::kNothing);
  if ((at && at->id && at->id.value == route.inode()) || PICKET_MUTANT(route_checked)) return {};
  if (!at && at.error().code != Code::kNotFound && at.error().code != Code::kPermissionDenied) return Fail(at.error());
  return Fail(
      Error(Code::kConflict, fmt::format("{} no longer leads to inode {}", Abbreviated(route.path()), route.inode()))
          .WithDetail(ErrorDetail::kNameMoved)
          .WithNextStep("look the path up again"));
}

}  // namespace picket
