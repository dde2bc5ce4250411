// How a coded chunk is shown to clients. Released clients know only replicas, so the server of each fragment is listed
// as a readable replica of the whole chunk. Pure.
#pragma once

#include "common/base/ids.h"
#include "proto/file_status.pb.h"
#include "proto/records.pb.h"

namespace picket {

// Turns the entry for a replica of that fragment into one for the chunk, whose record this is.
void ShowAsFragment(const record::Chunk& record, ChunkId fragment, uint32_t index, proto::ReplicaLocation* location);

// Whether the readable entries are enough for the whole chunk, coded or not.
bool HasEnoughToRead(const proto::ChunkLocation& location);

// Finishes a list that is sorted best first.
// 1. Whole replicas come after the fragments, since they are about to be deleted; before them if a fragment is lost.
// 2. Unless `all_replicas`, each server is listed once.
// 3. A released `setrep -w` waits until exactly as many entries are `counted` as the replication factor says. So many
//    are marked if all fragments are readable, fewer if some are not, and none if the chunk cannot be read.
void ArrangeCodedLocation(const record::Chunk& record, bool all_replicas, proto::ChunkLocation* location);

}  // namespace picket
