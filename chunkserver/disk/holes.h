// Which parts of a data file take no space: the whole blocks that hold only zeros. They are holes of the local file
// system, and have their checksums like any other block, so nothing that reads a replica needs to know of them.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "common/env/fs.h"

namespace picket::cs {

bool IsZeroBlock(std::string_view bytes);
uint32_t ZeroBlockCrc();

// Whether a block with one of these checksums may be a hole. Other content can have the checksum of zeros, so this must
// never decide what is stored or sent.
bool MayHaveHoles(std::span<const uint32_t> block_crcs);

// File::WriteAt for a data file. REQUIRES: nothing else changes the file's size meanwhile.
Task<Status> WriteWithHoles(File* data, uint64_t offset, Buffer bytes);

}  // namespace picket::cs
