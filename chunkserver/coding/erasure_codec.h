// Reed-Solomon arithmetic on ISA-L: computes some fragments of a code from k others. Encoding is the case where the
// inputs are the data fragments. The matrix is part of the disk format. Pure, and safe on any thread.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "common/base/erasure/code.h"
#include "common/base/error.h"
#include "common/env/buffer.h"

namespace picket::cs {

class ErasureCodec {
 public:
  // k + m rows of k coefficients: the identity, and then a Cauchy matrix. REQUIRES: a known code.
  static std::vector<uint8_t> Matrix(ErasureCode code);

  // `inputs` and `outputs` are fragment indexes, in any order. kInvalidArgument unless the code is known, there are k
  // distinct inputs, and every index belongs to the code.
  static Result<ErasureCodec> For(ErasureCode code, std::span<const uint32_t> inputs,
                                  std::span<const uint32_t> outputs);

  // Fills `outputs`, which are of one size, from the same range of the inputs. Both are in the order given to For. A
  // shorter input counts as padded with zeros.
  void Apply(std::span<const Buffer> inputs, std::span<const Buffer> outputs) const;

 private:
  ErasureCodec() = default;

  size_t inputs_ = 0;
  size_t outputs_ = 0;
  std::vector<uint8_t> tables_;
};

}  // namespace picket::cs
