// Reads a table that is kept in memory, a page at a time.
//
// Such a table has `Result<bool> LoadPage(std::string* after)`. With an empty cursor it starts anew. It moves the
// cursor on, and returns whether more may follow. Loading a row twice is harmless.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "common/env/env.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

inline constexpr size_t kRowsLoadedAtOnce = 256;

// Calls `take(key, row)` for the next page of rows. kCorrupt names the table as `what`.
template <class Row, class Take>
Result<bool> LoadRows(MetaStore& store, std::string_view table, std::string_view what, std::string* after,
                      const Take& take) {
  PICKET_ASSIGN(rows, store.Scan(table, *after, kRowsLoadedAtOnce));
  for (const MetaRow& row : rows) {
    Row parsed;
    if (!parsed.ParseFromString(row.value))
      return Fail(Code::kCorrupt, "a row of " + std::string(what) + " does not parse");
    take(row.key, std::move(parsed));
  }
  if (!rows.empty()) *after = rows.back().key;
  return rows.size() == kRowsLoadedAtOnce;
}

// Yields between pages, so that a new master keeps renewing its lease. REQUIRES: nothing uses the table yet.
template <class Table>
Task<Status> LoadInSteps(Env* env, Table* table) {
  for (std::string after;;) {
    PICKET_CO_ASSIGN(more, table->LoadPage(&after));
    if (!more) co_return Status();
    co_await env->Sleep(0ns);
  }
}

}  // namespace picket
