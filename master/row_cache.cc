#include "master/row_cache.h"

#include <new>

namespace picket {
namespace {

// What the table and the allocator take for a row besides its memory.
constexpr size_t kOverhead = 32;

}  // namespace

const RowCache::Value* RowCache::Find(std::string_view key) const {
  const auto found = rows_.find(key);
  return found == rows_.end() ? nullptr : &(*found)->value;
}

const RowCache::Value* RowCache::Put(std::string_view key, Value value) {
  if (const auto found = rows_.find(key); found != rows_.end()) {
    if (Overwrite(*found, value)) return &(*found)->value;
    Erase(*found);
  }
  Row* const row = Make(key, value);
  rows_.insert(row);
  bytes_ += SizeOf(row);
  row->older = newest_;
  (newest_ != nullptr ? newest_->newer : oldest_) = row;
  newest_ = row;
  // The newest row stays, however large.
  while (bytes_ > bytes_max_ && oldest_ != newest_) Erase(oldest_);
  return &row->value;
}

void RowCache::Update(std::string_view key, const std::string* value) {
  const Value now = value == nullptr ? Value() : Value(*value);
  if (const auto found = rows_.find(key); found != rows_.end() && !Overwrite(*found, now)) Put(key, now);
}

void RowCache::Forget(std::string_view key) {
  if (const auto found = rows_.find(key); found != rows_.end()) Erase(*found);
}

void RowCache::Clear() {
  while (oldest_ != nullptr) Erase(oldest_);
}

RowCache::Row* RowCache::Make(std::string_view key, Value value) {
  const size_t size = sizeof(Row) + key.size() + (value ? value->size() : 0);
  Row* const row = new (::operator new(size)) Row;
  char* const bytes = reinterpret_cast<char*>(row + 1);
  row->key = {bytes, key.copy(bytes, key.size())};
  if (value) row->value.emplace(bytes + key.size(), value->copy(bytes + key.size(), value->size()));
  return row;
}

size_t RowCache::SizeOf(const Row* row) {
  return sizeof(Row) + row->key.size() + (row->value ? row->value->size() : 0) + kOverhead;
}

// Most changes of a row leave its length.
bool RowCache::Overwrite(Row* row, Value value) {
  if (!row->value || !value || row->value->size() != value->size()) return row->value == value;
  value->copy(const_cast<char*>(row->value->data()), value->size());
  return true;
}

void RowCache::Erase(Row* row) {
  rows_.erase(row);
  bytes_ -= SizeOf(row);
  (row->newer != nullptr ? row->newer->older : newest_) = row->older;
  (row->older != nullptr ? row->older->newer : oldest_) = row->newer;
  ::operator delete(row);
}

}  // namespace picket
