#include "master/metadata/namespace/path.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/inode_path.h"
#include "common/base/mutation.h"

namespace picket {
namespace {

constexpr size_t kMaxQuotedBytes = 300;

}  // namespace

std::string Quoted(std::string_view text) {
  std::string out = "'";
  while (!text.empty()) {
    if (out.size() > kMaxQuotedBytes) return out + "…'";
    const size_t n = Utf8SequenceLength(text);
    const auto b = static_cast<unsigned char>(text.front());
    // C1 controls (U+0080 to U+009F) drive terminals too.
    const bool c1 = n == 2 && b == 0xC2 && static_cast<unsigned char>(text[1]) < 0xA0;
    if (n == 0 || b < 0x20 || b == 0x7F || c1) {
      for (size_t i = 0; i < std::max<size_t>(n, 1); ++i) {
        out += fmt::format("\\x{:02X}", static_cast<unsigned char>(text[i]));
      }
    } else {
      out += text.substr(0, n);
    }
    text.remove_prefix(std::max<size_t>(n, 1));
  }
  return out + "'";
}

Status CheckName(std::string_view name) {
  const auto refuse = [&](std::string_view why, ErrorDetail detail = ErrorDetail::kInvalidPath) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("the name {} {}", Quoted(name), why)).WithDetail(detail));
  };
  if (name.empty()) return Fail(Code::kInvalidArgument, "a name is empty");
  if (name.size() > kMaxNameBytes) {
    return refuse(fmt::format("has {} bytes; the limit is {}", name.size(), kMaxNameBytes), ErrorDetail::kNameTooLong);
  }
  if (name == "." || name == "..") return refuse("is not allowed: paths are absolute, without '.' and '..'");
  if (name.contains('/')) return refuse("contains a '/'");
  if (name.contains('\0')) return refuse("contains a NUL byte");
  if (!IsUtf8(name)) return refuse("is not valid UTF-8");
  return {};
}

Status CheckChangeable(const Path& path) {
  if (!path.IsInSnapshot()) return {};
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("{} is in a snapshot, which is read-only", path.Quoted()))
                  .WithDetail(ErrorDetail::kInSnapshot)
                  .WithNextStep("copy it out of there (picket cp) and change the copy"));
}

Result<Path> Path::Parse(std::string_view text, bool limited) {
  if (text.empty()) return Fail(Code::kInvalidArgument, "the path is empty");
  if (text.front() != '/') {
    return Fail(Code::kInvalidArgument, fmt::format("the path {} is not absolute: it must begin with '/'",
                                                    picket::Quoted(text)));
  }
  if (text.size() > kMaxPathBytes && limited) {
    return Fail(Code::kInvalidArgument, fmt::format("the path {} has {} bytes; the limit is {}", picket::Quoted(text),
                                                    text.size(), kMaxPathBytes));
  }
  Path path;
  while (!text.empty()) {
    const size_t slash = std::min(text.find('/'), text.size());
    const std::string_view name = text.substr(0, slash);
    text.remove_prefix(std::min(slash + 1, text.size()));
    if (name.empty()) continue;
    PICKET_TRY(CheckName(name));
    if (path.names_.size() == kMaxPathDepth && limited) {
      return Fail(Code::kInvalidArgument, fmt::format("the path has more than {} components", kMaxPathDepth));
    }
    path.names_.emplace_back(name);
  }
  return path;
}

Path Path::Parent() const { return Prefix(is_root() ? 0 : names_.size() - 1); }

Path Path::Prefix(size_t count) const {
  Path prefix = Join({names_.begin(), names_.begin() + static_cast<ptrdiff_t>(std::min(count, names_.size()))});
  prefix.anchor_ = anchor_;
  return prefix;
}

bool Path::IsWithin(const Path& ancestor) const {
  return ancestor.names_.size() <= names_.size() &&
         std::equal(ancestor.names_.begin(), ancestor.names_.end(), names_.begin());
}

bool Path::IsInSnapshot() const { return std::ranges::find(names_, kSnapshotsName) != names_.end(); }

std::string Path::ToString() const {
  if (!is_anchored() || PICKET_MUTANT(at_conceals)) return Absolute();
  std::string out = PathAt(anchor_.inode);
  for (size_t depth = names_.size(); depth < anchor_.depth; ++depth) out.append("/..");
  for (size_t depth = anchor_.depth; depth < names_.size(); ++depth) out.append("/").append(names_[depth]);
  return out;
}

std::string Path::Absolute() const {
  if (names_.empty()) return "/";
  std::string out;
  for (const std::string& name : names_) out.append("/").append(name);
  return out;
}

}  // namespace picket
