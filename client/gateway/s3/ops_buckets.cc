// The operations on buckets, which are the directories in s3_root.
#include <ranges>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/bucket_settings.h"
#include "client/gateway/s3/object.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/wire/text.h"
#include "common/env/sync.h"

namespace picket::gateway::s3 {
namespace {

// Sets `listed` if the entry is a bucket that the caller owns or may list.
Task<> JudgeBucket(Call& call, const proto::FileStatus& entry, Result<bool>* listed) {
  *listed = entry.type() == proto::DIRECTORY && IsBucketName(entry.name()) &&
            entry.name().starts_with(call.request.Parameter("prefix"));
  if (!**listed || entry.owner() == call.fs.call().user) co_return;
  const Status allowed = co_await call.fs.Access(call.PathOfBucket(entry.name()), 4 | 1);
  *listed = allowed.has_value();
  if (!allowed && allowed.error().code != Code::kPermissionDenied && allowed.error().code != Code::kNotFound)
    *listed = Fail(allowed.error());
}

// To a key with a scope, the master shows only that bucket.
Task<Result<proto::ListResponse>> PageOfRoot(Call& call, std::string after) {
  if (!HasScopedKey(call)) co_return co_await call.fs.List(call.context.options.s3_root, after, 0);
  proto::BucketRequest request;
  request.set_action(proto::BucketRequest::LIST);
  request.set_path(call.context.options.s3_root);
  request.set_start_after(std::move(after));
  PICKET_CO_ASSIGN(own, co_await CallBucket(&call.fs, std::move(request)));
  proto::ListResponse page;
  for (const proto::BucketSummary& bucket : own.buckets()) *page.add_entries() = bucket.status();
  co_return page;
}

// Does nothing if the name has been taken meanwhile.
Task<S3Status> MakeBucket(Call& call, proto::CannedAcl acl) {
  PICKET_CO_TRY(CheckNewBucketName(call.name.bucket));
  const auto made = co_await call.fs.Mkdir(call.PathOfBucket(call.name.bucket), /*parents=*/false, 0700);
  if (!made && made.error().code == Code::kNotFound)
    co_return Refuse(kInvalidRequest, "the gateway's s3_root " + Quote(call.context.options.s3_root) +
                                          " does not exist; create it with picket mkdir");
  if (!made && made.error().code != Code::kAlreadyExists) co_return Fail(made.error());
  if (made && acl == proto::CANNED_PUBLIC_READ) PICKET_CO_TRY(co_await call.bucket.SetAcl("", acl));
  co_return S3Status();
}

// rclone may state an ACL without meaning to change that of the bucket, and takes this error for a success.
Task<S3Status> CheckHasAcl(Call& call, const proto::FileStatus& bucket, proto::CannedAcl acl) {
  const bool wants_private = acl == proto::CANNED_PRIVATE;
  if ((!wants_private && acl != proto::CANNED_PUBLIC_READ) || bucket.owner() != call.fs.call().user)
    co_return S3Status();
  if (!HasScopedKey(call)) {
    PICKET_CO_ASSIGN(is_public, co_await call.bucket.HasPublicAcl(""));
    if (wants_private ? !is_public && (bucket.mode() & 0077) == 0 : is_public) co_return S3Status();
  }
  co_return Refuse(kBucketAlreadyOwnedByYou, "the bucket " + Quote(call.name.bucket) +
                                                 " exists, and keeps its ACL; change that with PutBucketAcl");
}

Task<S3Status> AbortUploads(Call& call) {
  for (KeyQuery query;;) {
    PICKET_CO_ASSIGN(page, co_await call.bucket.ListUploads(query));
    for (const proto::Upload& upload : page.entries) {
      const S3Status aborted = co_await call.bucket.AbortUpload(upload.key(), upload.id());
      if (!FailedWith(aborted, kNoSuchUpload)) PICKET_CO_TRY(aborted);
      query = {.start_after = upload.key(), .start_after_id = upload.id()};
    }
    if (!page.more) co_return S3Status();
  }
}

Task<S3Status> CheckNoKeys(Call& call) {
  PICKET_CO_ASSIGN(keys, co_await call.bucket.List({.limit = 1}));
  if (keys.entries.empty()) co_return S3Status();
  co_return Refuse(kBucketNotEmpty, "the bucket still has the key " + Quote(keys.entries.front().key()));
}

struct FoundDirectory {
  std::string path;
  InodeId inode;
};

// A directory that has settings outlives its keys. Returns the bucket and all of those, parents first.
Task<S3Result<std::vector<FoundDirectory>>> DirectoriesOfEmptyBucket(Call& call, InodeId bucket) {
  constexpr size_t kMaxDirectories = 10'000;
  std::vector<FoundDirectory> found{{call.PathOfBucket(call.name.bucket), bucket}};
  std::string after;
  for (size_t next = 0; next < found.size();) {
    PICKET_CO_ASSIGN(page, co_await call.fs.List(found[next].path, after, 0));
    for (const proto::FileStatus& entry : page.entries()) {
      std::string path = found[next].path + "/" + entry.name();
      if (entry.type() != proto::DIRECTORY || entry.snapshottable() || found.size() == kMaxDirectories)
        co_return Refuse(kBucketNotEmpty, "the bucket still has " + Quote(path) + "; delete it with picket rm -r");
      found.push_back({std::move(path), InodeId(entry.inode())});
    }
    after = page.more() ? page.entries().rbegin()->name() : "";
    if (!page.more()) ++next;
  }
  co_return found;
}

Task<S3Status> RemoveEmptyBucket(Call& call, InodeId bucket) {
  PICKET_CO_ASSIGN(directories, co_await DirectoriesOfEmptyBucket(call, bucket));
  if (directories.size() > 1) {
    PICKET_CO_TRY(co_await CheckNoKeys(call));  // one of them may be a new object
    PICKET_CO_TRY(co_await call.fs.Access(call.context.options.s3_root, 2));
  }
  for (const FoundDirectory& directory : std::views::reverse(directories)) {
    const auto removed =
        co_await call.fs.Remove(directory.path, /*recursive=*/false, !call.context.options.trash, directory.inode);
    if (!removed && removed.error().code == Code::kNotEmpty) co_return Refuse(kBucketNotEmpty, removed.error().message);
    if (!removed) co_return Fail(removed.error());
  }
  co_return S3Status();
}

}  // namespace

Task<S3Status> ListBuckets(Call& call) {
  constexpr uint64_t kMaxBuckets = 10'000;
  PICKET_CO_ASSIGN(room, CountIn(call.request.parameters, "max-buckets", kMaxBuckets, kMaxBuckets));
  if (room == 0) co_return Refuse(kInvalidArgument, "max-buckets must be at least 1");
  XmlWriter xml("ListAllMyBucketsResult");
  if (call.request.parameters.contains("prefix")) xml.Add("Prefix", call.request.Parameter("prefix"));
  xml.AddUser("Owner", call.fs.call().user).Open("Buckets");
  std::string after(call.request.Parameter("continuation-token"));
  for (bool more = true; more;) {
    const auto page = co_await PageOfRoot(call, after);
    if (!page && page.error().code == Code::kNotFound) break;
    if (!page) co_return Fail(page.error());
    std::vector<Result<bool>> listed(page->entries_size());
    const auto judge = [&](size_t i) { return JudgeBucket(call, page->entries(static_cast<int>(i)), &listed[i]); };
    co_await InLanes(&call.context.env, kMasterRequestsInFlight, listed.size(), judge);
    for (size_t i = 0; const proto::FileStatus& entry : page->entries()) {
      PICKET_CO_ASSIGN(is_listed, listed[i++]);
      if (is_listed) {
        if (room-- == 0) co_return co_await call.reply.SendXml(xml.Close().Add("ContinuationToken", after));
        xml.Open("Bucket").Add("Name", entry.name()).Add("CreationDate", IsoDate(SecondsOf(entry.mtime_ns()))).Close();
      }
      after = entry.name();
    }
    more = page->more();
  }
  co_return co_await call.reply.SendXml(xml);
}

// An existing bucket that the caller can enter is a success, because rclone creates the bucket before it uploads.
Task<S3Status> CreateBucket(Call& call) {
  if (!call.document.empty()) {
    PICKET_CO_ASSIGN(configuration, ParseXml(call.document, "CreateBucketConfiguration"));
    for (const XmlElement& element : configuration.children) {
      if (element.name != "LocationConstraint")
        co_return Refuse(kNotImplemented, "Picket does not support a bucket's " + Quote(element.name));
    }
  }
  PICKET_CO_ASSIGN(acl, CannedAclOf(call));
  auto found = co_await FindBucket(call);
  if (!found && found.error().cause.detail == ErrorDetail::kOutsideScope) co_return std::unexpected(found.error());
  if (FailedWith(found, kNoSuchBucket)) {
    PICKET_CO_TRY(co_await MakeBucket(call, acl));
    found = co_await FindBucket(call);
  }
  if (FailedWith(found, kNoSuchBucket) || FailedWith(found, kAccessDenied))
    co_return Refuse(kBucketAlreadyExists,
                     "the name " + Quote(call.name.bucket) + " is not available: " + found.error().cause.message);
  PICKET_CO_ASSIGN(bucket, std::move(found));
  PICKET_CO_TRY(co_await CheckHasAcl(call, bucket, acl));
  call.http.AddHeader("Location", "/" + PercentEncoded(call.name.bucket));
  co_return call.reply.SendEmpty(200);
}

Task<S3Status> HeadBucket(Call& call) {
  PICKET_CO_TRY(co_await FindBucket(call));
  call.http.AddHeader("x-amz-bucket-region", "us-east-1");
  co_return call.reply.SendEmpty(200);
}

Task<S3Status> DeleteBucket(Call& call) {
  // The master would refuse only the last step, after the uploads have been aborted.
  if (HasScopedKey(call)) co_return Refuse(kAccessDenied, "a key that is limited to a bucket cannot delete a bucket");
  PICKET_CO_ASSIGN(directory, co_await FindBucket(call));
  PICKET_CO_TRY(co_await CheckNoKeys(call));
  PICKET_CO_TRY(co_await AbortUploads(call));
  S3Status removed = co_await RemoveEmptyBucket(call, InodeId(directory.inode()));
  co_await ForgetBucketRules(call.context, call.name.bucket);
  if (removed) co_return call.reply.SendEmpty(204);
  if (!FailedWith(removed, kNoSuchKey)) co_return removed;
  PICKET_CO_TRY(co_await FindBucket(call));
  co_return Refuse(kOperationAborted, "the bucket changed while it was being deleted; try again");
}

}  // namespace picket::gateway::s3
