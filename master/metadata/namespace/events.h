// Notes the event of a namespace change in the batch that makes the change (I159). Runs on the master's executor.
#pragma once

#include <span>
#include <string>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/event_rows.h"

namespace picket {

// With the entry's attributes and parent. It refers to the entry's text.
NamespaceEvent EventOf(EventKind kind, const Entry& entry, uint32_t flags = 0);

void NoteEvent(Batch* batch, const NamespaceEvent& event, const Path& path);
// For a change of the content or attributes of what is at `path`: one event for each of its names (I326).
void NoteEventAtEachName(const Namespace& names, Batch* batch, const NamespaceEvent& event, const Entry& entry,
                         const Path& path);
// For a linked entry of the directory with these names.
void NoteEventIn(Batch* batch, EventKind kind, const Entry& entry, std::span<const std::string> directory,
                 uint32_t flags = 0);
// For an entry whose path must be looked up: one event for each name that a path leads to. Its directories must not
// have been made or moved in this batch.
Status NoteEventOf(const Namespace& names, Batch* batch, EventKind kind, const Entry& entry, uint32_t flags = 0);

}  // namespace picket
