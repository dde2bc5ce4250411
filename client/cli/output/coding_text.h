// How commands show erasure coding, as text and as JSON. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/output/output.h"
#include "picket/admin.h"
#include "picket/coding.h"

namespace picket::cli {

Json FactsOf(const client::CodingTotals& totals);
Json FactsOf(const client::CodingProgress& progress);
Json FactsOf(const client::ConversionInfo& conversion);
// The value of a coded chunk's key "coding".
Json CodingFactsOf(const client::ChunkCoding& coding, const std::vector<client::ReplicaInfo>& replicas);

// "12 chunks, 768M in 1.1G of fragments, 1.1G saved"
std::string CodedText(const client::CodingTotals& totals);
// "3 chunks (192M) to encode, 1 chunk with replicas to remove"; empty if nothing is left.
std::string LeftText(const client::CodingProgress& progress);
// "4 (data)"
std::string FragmentText(const client::ChunkCoding& coding, uint32_t index);
// The replicas of a fragment that can be read.
std::vector<std::string> ServersOfFragment(const std::vector<client::ReplicaInfo>& replicas, uint64_t fragment);

// The column of `ls -e` and `count -e`. `code`: of the policy that applies; empty if none does.
std::string PolicyColumn(const std::string& code, bool is_file, bool hadoop_names);

}  // namespace picket::cli
