#include "client/cli/hdfs/find_expression.h"

#include <fmt/format.h>

#include <algorithm>
#include <climits>
#include <clocale>
#include <cstdlib>
#include <cwctype>

#include "client/cli/shell/argument_checks.h"
#include "client/cli/shell/glob.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

// Text that is not UTF-8 is returned as it is.
std::string LowerCase(const std::string& text) {
  static const locale_t kUtf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  const locale_t previous = uselocale(kUtf8);
  std::string lower = text;
  std::wstring wide(text.size() + 1, L'\0');
  if (mbstowcs(wide.data(), text.c_str(), wide.size()) != static_cast<size_t>(-1)) {
    for (wchar_t& c : wide) c = static_cast<wchar_t>(towlower(static_cast<wint_t>(c)));
    lower.resize(wide.size() * MB_LEN_MAX);
    lower.resize(wcstombs(lower.data(), wide.c_str(), lower.size()));
  }
  uselocale(previous);
  return lower;
}

// As in POSIX find.
char TypeLetter(const client::FileStatus& entry) {
  switch (entry.special.kind) {
    case client::SpecialKind::kNone:
      return entry.type == client::FileType::kDirectory ? 'd' : 'f';
    case client::SpecialKind::kSymlink:
      return 'l';
    case client::SpecialKind::kFifo:
      return 'p';
    case client::SpecialKind::kSocket:
      return 's';
    case client::SpecialKind::kCharacterDevice:
      return 'c';
    case client::SpecialKind::kBlockDevice:
      return 'b';
    default:
      return '?';
  }
}

bool IsOptionOfFind(std::string_view word) {
  return word.starts_with("--") || word == "-L" || word == "-H" || word == "-v" || word == "-help";
}

}  // namespace

std::expected<FindExpression, std::string> FindExpression::Take(std::vector<std::string>& args) {
  FindExpression expression;
  std::vector<Primary>& primaries = expression.primaries_;
  std::vector<std::string> rest;
  for (auto word = args.begin(); word != args.end(); ++word) {
    const auto next = word + 1;
    if (*word == "--") {
      rest.insert(rest.end(), word, args.end());
      break;
    }
    if (IsOptionOfFind(*word)) {
      rest.push_back(*word);
      const bool has_value = *word == "--master" || *word == "--config" || *word == "--fence";
      if (has_value && next != args.end()) rest.push_back(*++word);
    } else if (*word == "-print" || *word == "-print0") {
      primaries.push_back({.prints = *word == "-print" ? '\n' : '\0', .patterns = {}});
    } else if (*word == "-name" || *word == "-iname") {
      if (next == args.end()) return std::unexpected(fmt::format("{} needs a pattern", *word));
      if (next->size() > kMaxPathArgumentBytes || !FitsBraceLimits(*next)) {
        return std::unexpected(fmt::format("the pattern of {} is too large", *word));
      }
      const bool ignore_case = *word++ == "-iname";
      const std::string pattern = ignore_case ? LowerCase(*word) : *word;
      primaries.push_back({.prints = {}, .patterns = ExpandBraces(pattern), .ignore_case = ignore_case});
    } else if (*word == "-type") {
      if (next == args.end() || next->size() != 1 || !std::string_view("fdlpscb").contains(*next)) {
        return std::unexpected("-type needs one of f, d, l, p, s, c and b");
      }
      primaries.push_back({.prints = {}, .patterns = {}, .type = (++word)->front()});
    } else if (*word == "-public") {
      primaries.push_back({.prints = {}, .patterns = {}, .by_acl = true, .by_policy = true});
    } else if (*word == "-public-by") {
      if (next == args.end() || (*next != "acl" && *next != "policy")) {
        return std::unexpected("-public-by needs acl or policy");
      }
      const bool by_acl = *++word == "acl";
      primaries.push_back({.prints = {}, .patterns = {}, .by_acl = by_acl, .by_policy = !by_acl});
    } else if (*word == "-a" || *word == "-and") {
      if (primaries.empty() || next == args.end()) {
        return std::unexpected(fmt::format("{} belongs between two expressions", *word));
      }
    } else if (word->starts_with('-') || *word == "!" || *word == "(") {
      return std::unexpected(
          fmt::format("{} is not supported: the expressions are -name, -iname, -type, -public, -public-by, -print, "
                      "-print0 and -a; for other tests filter the output of picket find --json",
                      *word));
    } else if (!primaries.empty()) {
      return std::unexpected(fmt::format("\"{}\" follows the expression; put paths first, and quote patterns", *word));
    } else {
      rest.push_back(*word);
    }
  }
  if (std::ranges::none_of(primaries, [](const Primary& primary) { return primary.prints.has_value(); })) {
    primaries.push_back({.prints = '\n', .patterns = {}});
  }
  args = std::move(rest);
  return expression;
}

std::string FindExpression::Evaluate(const client::FileStatus& entry) const {
  std::string terminators;
  const std::string name(BaseName(entry.path));
  for (const Primary& primary : primaries_) {
    if (primary.prints) {
      terminators += *primary.prints;
      continue;
    }
    if (primary.type) {
      if (*primary.type != TypeLetter(entry)) break;
      continue;
    }
    if (primary.by_acl || primary.by_policy) {
      if (!(primary.by_acl && entry.public_by_acl) && !(primary.by_policy && entry.public_by_policy)) break;
      continue;
    }
    const std::string subject = primary.ignore_case ? LowerCase(name) : name;
    const auto matches = [&subject](const std::string& pattern) {
      return MatchesPattern(pattern, subject, Globbing::kHadoop);
    };
    if (std::ranges::none_of(primary.patterns, matches)) break;
  }
  return terminators;
}

}  // namespace picket::cli
