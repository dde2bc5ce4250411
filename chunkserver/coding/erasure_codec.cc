#include "chunkserver/coding/erasure_codec.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <isa-l/erasure_code.h>

#include <algorithm>
#include <cstring>
#include <set>

namespace picket::cs {
namespace {

constexpr size_t kTableBytesPerCoefficient = 32;

unsigned char* BytesOf(const Buffer& buffer) { return reinterpret_cast<unsigned char*>(buffer.data()); }

Buffer ZeroPadded(const Buffer& input, size_t size) {
  if (input.size() >= size) return input;
  Buffer padded = Buffer::Zeros(size);
  if (!input.empty()) std::memcpy(padded.data(), input.data(), input.size());
  return padded;
}

}  // namespace

std::vector<uint8_t> ErasureCodec::Matrix(ErasureCode code) {
  std::vector<uint8_t> matrix(size_t{code.fragments()} * code.data);
  // Unlike gf_gen_rs_matrix, any k of these rows can be inverted.
  gf_gen_cauchy1_matrix(matrix.data(), static_cast<int>(code.fragments()), static_cast<int>(code.data));
  return matrix;
}

Result<ErasureCodec> ErasureCodec::For(ErasureCode code, std::span<const uint32_t> inputs,
                                       std::span<const uint32_t> outputs) {
  const size_t k = code.data;
  const auto exists = [&](uint32_t index) { return index < code.fragments(); };
  if (!code.IsKnown() || inputs.size() != k || std::set(inputs.begin(), inputs.end()).size() != k || outputs.empty() ||
      !std::ranges::all_of(inputs, exists) || !std::ranges::all_of(outputs, exists)) {
    return Fail(Code::kInvalidArgument, fmt::format("{} cannot compute fragments [{}] from fragments [{}]", code.Name(),
                                                    fmt::join(outputs, ", "), fmt::join(inputs, ", ")));
  }
  const std::vector<uint8_t> matrix = Matrix(code);
  std::vector<uint8_t> of_inputs(k * k);
  for (size_t row = 0; row < k; ++row) std::memcpy(&of_inputs[row * k], &matrix[inputs[row] * k], k);
  std::vector<uint8_t> to_data(k * k);
  const int singular = gf_invert_matrix(of_inputs.data(), to_data.data(), static_cast<int>(k));
  PICKET_CHECK(singular == 0);

  // An output is its row of the matrix times the data, and the data is `to_data` times the inputs.
  std::vector<uint8_t> coefficients(outputs.size() * k);
  for (size_t row = 0; row < outputs.size(); ++row) {
    for (size_t column = 0; column < k; ++column) {
      for (size_t i = 0; i < k; ++i) {
        coefficients[(row * k) + column] ^= gf_mul(matrix[(outputs[row] * k) + i], to_data[(i * k) + column]);
      }
    }
  }
  ErasureCodec codec;
  codec.inputs_ = k;
  codec.outputs_ = outputs.size();
  codec.tables_.resize(coefficients.size() * kTableBytesPerCoefficient);
  ec_init_tables(static_cast<int>(k), static_cast<int>(outputs.size()), coefficients.data(), codec.tables_.data());
  return codec;
}

void ErasureCodec::Apply(std::span<const Buffer> inputs, std::span<const Buffer> outputs) const {
  PICKET_CHECK(inputs.size() == inputs_ && outputs.size() == outputs_);
  const size_t size = outputs.front().size();
  if (size == 0) return;
  std::vector<Buffer> padded;
  std::vector<unsigned char*> from;
  std::vector<unsigned char*> to;
  for (const Buffer& input : inputs) {
    padded.push_back(ZeroPadded(input, size));
    from.push_back(BytesOf(padded.back()));
  }
  for (const Buffer& output : outputs) {
    PICKET_CHECK(output.size() == size);
    to.push_back(BytesOf(output));
  }
  // ISA-L only reads the tables.
  ec_encode_data(static_cast<int>(size), static_cast<int>(inputs_), static_cast<int>(outputs_),
                 const_cast<uint8_t*>(tables_.data()), from.data(), to.data());
}

}  // namespace picket::cs
