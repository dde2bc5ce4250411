// How a client of a gateway carries locks: in its token or access key, or without security in its user name
// (docs/protocol/gateway.md, "Locks of clients"). Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/file_status.pb.h"

namespace picket {

// The number tells that a credential was fenced, even when its rows are gone. Hadoop's numbers have 31 bits.
inline constexpr uint32_t kFirstFencedNumber = uint32_t{1} << 30;

// The "real user" in a fenced token's identifier, which is no valid user name. Gateways of every release copy that
// field into the block tokens, data keys and tickets that they issue, and send it with each request.
std::string FencedTokenMark(uint32_t number);
// The number of the fenced token or access key under which a gateway's client acts, or 0.
uint32_t FencedNumberOf(const proto::Caller& client);

// Reduces "ann+SEQUENCER+SEQUENCER" to "ann", and returns the rest, unchecked. A space counts as '+', which is how a
// URL decodes it. Other names with these characters stay as they are.
std::vector<std::string> TakeSequencers(std::string* user);
// For a log line or an error that quotes a client. It also hides the beginning of a sequencer.
std::string HideSequencers(std::string text);

}  // namespace picket
