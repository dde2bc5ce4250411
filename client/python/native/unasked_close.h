// Publishes a file that the program has not closed: only if its name is unchanged, and with the old file in the trash.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "picket/client.h"

namespace picket::python {

struct UnaskedClose {
  client::NameState name_state;  // with the new file
  std::string notice;            // completes "PATH was never closed, and"; empty if nothing needs to be said
};

inline std::string NoticeOf(const client::Replacement& done) {
  if (done.history_forgotten) {
    return "is published, although the master no longer knows whether the name was used and removed since the open";
  }
  if (!done.replaced) return "";
  if (done.trash_path.empty()) return "has replaced a file, which remains under its other names";
  if (done.trash_retention_ms == 0) return "has replaced a file, which is NOT KEPT, because its trash_retention is 0";
  return "has replaced a file, which is now in the trash as " + done.trash_path;
}

// A state without a directory is not the master's, and picket/_name_state.py has checked it.
inline client::Result<UnaskedClose> CloseUnasked(client::Writer& writer, std::optional<client::NameState> opened) {
  if (opened && opened->directory == 0) opened.reset();
  const auto done = writer.CloseReplacing({.if_unchanged = opened, .trash_replaced = true});
  if (!done) return std::unexpected(done.error());
  return UnaskedClose{done->name_state, NoticeOf(*done)};
}

}  // namespace picket::python
