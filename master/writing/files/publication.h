// A pending file is published as if its CREATE arrived at that moment: the request is noted in its inode, and its path
// and permissions are checked again (I620, I621). Nothing here changes anything. Runs on the master's executor.
#pragma once

#include <vector>

#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/session_table.h"

namespace picket {

// Without the fields that KeptAttributeRules::Defer adds.
record::Inode::Publication PublicationOf(const proto::CreateRequest& request);
// The request that made the pending file. If `closer` is its verified writer, it has that user's present groups.
proto::CreateRequest NotedRequest(const record::Inode& file, const std::optional<record::SessionUser>& writer,
                                  const proto::Caller* closer);

// Where the pending file goes. kPermissionDenied; kNotFound with kDirectoryMoved, kNoBucket or kNoUpload.
Result<Resolved> PlaceToPublish(const Namespace& names, const proto::CreateRequest& request, const Entry& file);

// For an exclusive creation at a free name (I623). kAlreadyExists with kNameReserved if a pending file other than those
// in `own` has reserved it. Returns the files whose reservations have expired.
Result<std::vector<Entry>> CheckNotReserved(const Namespace& names, const SessionTable& sessions, const Resolved& at,
                                            const std::vector<Entry>& own);

}  // namespace picket
