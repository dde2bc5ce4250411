// Open directories. Each handle caches one page of entries, which it can drop at any time: a listing goes on after the
// name that its offset stands for.
//
// The sole writer of a volume lets the kernel cache listings and open directories by itself. All readers of a directory
// then share its offsets, and the page of one of the latest listings.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <vector>

#include "client/mount/state/handles.h"
#include "client/mount/state/listing_offsets.h"
#include "client/mount/state/metadata_cache.h"

namespace picket::mount {

class Directories {
 public:
  using Fits = std::function<bool(const std::string& name)>;

  Directories(Env& env, const Options& options, MetadataCache& cache, NodeTable& nodes, Handles& handles)
      : env_(env), options_(options), cache_(cache), nodes_(nodes), handles_(handles) {}

  Task<Result<HandleId>> Open(Caller caller, NodeId node);
  Task<Result<std::vector<DirectoryEntry>>> Read(Caller caller, HandleId id, uint64_t offset, bool plus, Fits fits);
  // The same without a handle.
  Task<Result<std::vector<DirectoryEntry>>> ReadShared(Caller caller, NodeId id, uint64_t offset, bool plus, Fits fits);
  void Release(HandleId id);
  size_t size() const { return open_.size(); }

 private:
  static constexpr uint32_t kFirstPageEntries = 256;  // a program may open a directory and not read it
  static constexpr size_t kMaxSharedListings = 16;

  struct Listing {
    NodeRef node;
    Caller opener;
    std::shared_ptr<ListingOffsets> offsets = std::make_shared<ListingOffsets>();
    bool begun = false;  // offset 0 is then a rewind
    // The page.
    std::optional<std::string> after = {};  // unset: there is none
    google::protobuf::RepeatedPtrField<proto::FileStatus> entries = {};
    bool more = false;
    Mono as_of = {};
    uint64_t entry_changes = 0;  // of the node, when the page was asked for

    // Whether the cached page has the next entry after that name, or shows that there is none.
    bool Follows(const std::string& name) const {
      return after && *after <= name && (!more || name < entries.rbegin()->name());
    }
    // The index of that entry.
    int IndexAfter(const std::string& name) const;
  };
  using ListingRef = std::shared_ptr<Listing>;

  Task<Status> Load(ListingRef listing, std::string after, uint32_t limit, std::optional<Mono> by_path = {});
  // Loads the page after that name, unless the cached one serves.
  Task<Status> Reach(Caller caller, ListingRef listing, std::string name);
  // The name after which the listing goes on at `offset`. Nothing: that is beyond its end.
  Task<Result<std::optional<std::string>>> PlaceOf(Caller caller, ListingRef listing, uint64_t offset);
  Task<Result<std::vector<DirectoryEntry>>> ReadFrom(Caller caller, ListingRef listing, uint64_t offset, bool plus,
                                                     Fits fits);
  void DropPage(Listing& listing);
  // Whether the page may still be used for names and attributes.
  bool IsFresh(const Listing& listing) const;
  DirectoryEntry Dots(const Listing& listing, uint64_t offset) const;

  Env& env_;
  const Options& options_;
  MetadataCache& cache_;
  NodeTable& nodes_;
  Handles& handles_;
  std::map<HandleId, std::shared_ptr<Listing>> open_;
  std::list<ListingRef> shared_;  // those that no call uses, the latest last
  size_t cached_entries_ = 0;
};

}  // namespace picket::mount
