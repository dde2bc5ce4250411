// Turns a request's origin into named options. Released gateways and mounts say only who they are, so this is the one
// place that knows what each front end needs. Handlers read the options, and tests/lint/origins.py holds them to that.
// Pure.
#pragma once

#include <cstdint>

#include "proto/client_master.pb.h"
#include "proto/records.pb.h"

namespace picket {

// The defaults are the rules of the library.
struct RequestRules {
  // The path is a bucket of `bucket_depth` names, followed by a key (buckets.h).
  bool in_bucket = false;
  uint32_t bucket_depth = 0;
  proto::CannedAcl acl = proto::CANNED_NONE;  // of what is written
  bool may_inherit_group = false;             // the setting new_file_group applies

  // STAT and GET_FILE.
  bool describes_object = false;  // the status has the content tag and attributes, so a file must be readable
  // MKDIR.
  bool replaces_directory = false;  // one that exists gets the request's attributes
  // DELETE.
  bool prunes = false;             // a directory with entries only becomes implicit, and unused implicit ones go
  bool waits_for_readers = false;  // a file that skips the trash is purged only after the readers' grace
  // CREATE, COMMIT_FILE and COPY_FILE.
  bool only_overwrites = false;      // it must set `overwrite`, and neither `replace_now` nor a writer ID
  bool publishes_at_close = false;   // even if the request does not ask for it
  bool ends_at_soft_limit = false;   // unless it gives a hard limit
  bool keeps_mode = false;           // `keep_attributes` keeps all of the mode, not only what the request's allows
  bool may_drop_acl = false;         // KEEP_RESTRICTIONS does not keep the old file's ACL
  bool has_content_tags = false;     // the request's tag counts, and a copy gets that of its source
  bool commits_parents = false;      // a whole file's missing directories are made in its batch
  bool copies_source_layout = true;  // a copy gets the replication factor and chunk size of its source
  bool completes_uploads = false;
};

// The defaults are the rules of HDFS. The others are those of POSIX.
struct CallerRules {
  bool owner_reads_by_inode = false;   // whatever the mode, which a descriptor outlives
  bool only_owner_chowns = false;      // even to the owner and group that the file has
  bool writer_clears_set_id = false;   // with a chmod, although it is not the owner
  bool posix_rename = false;           // onto itself it succeeds, and a file never replaces a directory
  bool keeps_removed_files = false;    // on request, while its attachment has them open
  bool creation_reserves_name = true;  // if it is without `overwrite`
  bool has_trash = true;
};

inline constexpr RequestRules kObjectRules = {.in_bucket = true,
                                              .describes_object = true,
                                              .replaces_directory = true,
                                              .prunes = true,
                                              .waits_for_readers = true,
                                              .only_overwrites = true,
                                              .publishes_at_close = true,
                                              .ends_at_soft_limit = true,
                                              .keeps_mode = true,
                                              .may_drop_acl = true,
                                              .has_content_tags = true,
                                              .commits_parents = true,
                                              .copies_source_layout = false,
                                              .completes_uploads = true};

// A mount sends O_CREAT without `overwrite`, and opens the existing file after a refusal.
inline constexpr CallerRules kMountRules = {.owner_reads_by_inode = true,
                                            .only_owner_chowns = true,
                                            .writer_clears_set_id = true,
                                            .posix_rename = true,
                                            .keeps_removed_files = true,
                                            .creation_reserves_name = false};

template <class Request>
RequestRules RulesOfRequest(const Request& request) {
  constexpr bool kMayBeS3 = requires { request.has_from_s3(); };
  constexpr bool kMayBeHadoop = requires { request.from_hadoop(); };
  static_assert(kMayBeS3 || kMayBeHadoop, "this request has no origin");
  RequestRules rules;
  if constexpr (kMayBeS3) {
    if (request.has_from_s3()) {
      rules = kObjectRules;
      rules.bucket_depth = request.from_s3().bucket_depth();
      rules.acl = request.from_s3().acl();
    }
  }
  if constexpr (kMayBeHadoop) rules.may_inherit_group = request.from_hadoop();
  return rules;
}

inline CallerRules RulesOfCaller(const proto::Caller& caller) {
  CallerRules rules = caller.attachment() != 0 ? kMountRules : CallerRules();
  rules.has_trash = caller.volume() == 0;  // nothing leaves a volume
  return rules;
}

// Gives `request` the origin of the request that has created this pending file.
inline void RestoreOrigin(const record::Inode& file, proto::CreateRequest* request) {
  request->set_from_hadoop(file.publication().from_hadoop());
  if (file.bucket_depth() == 0) return;
  request->mutable_from_s3()->set_bucket_depth(file.bucket_depth());
  request->mutable_from_s3()->set_acl(file.publication().acl());
}

}  // namespace picket
