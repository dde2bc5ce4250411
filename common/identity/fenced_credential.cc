#include "common/identity/fenced_credential.h"

#include <algorithm>

#include "common/base/number.h"

namespace picket {
namespace {

constexpr std::string_view kTokenMarkPrefix = "fenced,";  // no user has a comma
constexpr std::string_view kSequencerStart = "picket1.";
constexpr std::string_view kNameSeparators = "+ ";

}  // namespace

std::string FencedTokenMark(uint32_t number) { return std::string(kTokenMarkPrefix) + std::to_string(number); }

uint32_t FencedNumberOf(const proto::Caller& client) {
  const auto method = client.authentication();
  if (method == proto::Caller::ACCESS_KEY) {
    return client.token_number() >= kFirstFencedNumber ? client.token_number() : 0;
  }
  const bool signed_by_cluster =
      method == proto::Caller::TOKEN || method == proto::Caller::BLOCK_TOKEN || method == proto::Caller::TICKET;
  const std::string& mark = client.real_user();
  if (!signed_by_cluster || !mark.starts_with(kTokenMarkPrefix)) return 0;
  const uint32_t number = ParseNumber<uint32_t>(std::string_view(mark).substr(kTokenMarkPrefix.size())).value_or(0);
  return mark == FencedTokenMark(number) ? number : 0;
}

std::vector<std::string> TakeSequencers(std::string* user) {
  size_t first = user->find(kSequencerStart, 1);
  while (first != user->npos && !kNameSeparators.contains((*user)[first - 1])) {
    first = user->find(kSequencerStart, first + 1);
  }
  if (first == user->npos) return {};
  std::vector<std::string> sequencers;
  for (size_t begin = first; begin <= user->size();) {
    const size_t end = std::min(user->find_first_of(kNameSeparators, begin), user->size());
    sequencers.push_back(user->substr(begin, end - begin));
    begin = end + 1;
  }
  user->resize(first - 1);
  return sequencers;
}

std::string HideSequencers(std::string text) {
  constexpr std::string_view kDigits = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
  constexpr size_t kMinDigits = 32;  // fewer show only the cluster's ID, or are part of a host name
  for (size_t at = text.find(kSequencerStart); at != text.npos; at = text.find(kSequencerStart, at + 1)) {
    const size_t begin = at + kSequencerStart.size();
    const size_t end = std::min(text.find_first_not_of(kDigits, begin), text.size());
    if (end - begin >= kMinDigits) text.replace(at, end - at, "SEQUENCER");
  }
  return text;
}

}  // namespace picket
