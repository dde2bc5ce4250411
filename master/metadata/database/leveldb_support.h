// What the code around LevelDB shares: conversion of its errors, whole-file reads, and its encodings.
#pragma once

#include <leveldb/env.h>

#include <bit>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/error.h"

namespace picket {

// kNoSpace: the file system is out of blocks or inodes, or a disk quota is used up. kUnavailable: the process is short
// of file descriptors or memory. Both can pass without a restart. Otherwise kCorrupt or kIoError. Each has a next step.
Error FromLevelDb(const leveldb::Status& status, std::string_view what);

// kCorrupt, with the ways to get the metadata back as the next step.
Error CorruptMetadata(std::string message);

Result<std::string> ReadWholeFile(leveldb::Env* env, const std::string& path);

inline uint32_t UnmaskLevelDbCrc(uint32_t masked) { return std::rotr(masked - 0xa282ead8, 17); }

// Removes a varint from the front of `bytes`. Nothing if there is no complete one.
std::optional<uint64_t> TakeLevelDbVarint(std::string_view* bytes);

}  // namespace picket
