// The tags of buckets and objects.
#include "client/gateway/s3/object.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/wire/metadata.h"
#include "common/base/object_names.h"

namespace picket::gateway::s3 {
namespace {

std::string TagsXattr() { return std::string(kObjectAttributePrefix).append(kTagsAttribute); }

// A key's scope may allow tagging, but not reading.
Task<S3Result<proto::FileStatus>> FindToTag(Call& call) {
  auto found = co_await FindBucketOrObject(call);
  if (found || found.error().cause.detail != ErrorDetail::kOutsideScope) co_return found;
  PICKET_CO_ASSIGN(status, co_await call.fs.Stat(call.bucket.PathOf(call.name.key)));
  if ((status.type() == proto::DIRECTORY) != call.name.is_directory() || status.implicit() || status.has_special())
    co_return Refuse(kNoSuchKey, Quote(call.name.key) + " is not an object");
  co_return std::move(status);
}

Task<S3Status> ReplaceTags(Call& call, std::string stored) {
  PICKET_CO_ASSIGN(target, co_await FindToTag(call));
  proto::Conditions same;
  same.set_if_revision(target.create_revision());
  const std::string path = call.bucket.PathOf(call.name.key);
  if (!stored.empty()) co_return co_await call.fs.SetXattr(path, TagsXattr(), std::move(stored), std::nullopt, same);
  Status removed = co_await call.fs.RemoveXattr(path, TagsXattr(), same);
  if (!removed && removed.error().detail == ErrorDetail::kNoXattr) co_return S3Status();
  co_return removed;
}

}  // namespace

Task<S3Status> GetTagging(Call& call) {
  PICKET_CO_ASSIGN(target, co_await FindBucketOrObject(call));
  std::string stored(AttributeIn(target.object_attributes(), kTagsAttribute));
  if (call.name.key.empty()) {
    PICKET_CO_ASSIGN(all, co_await call.fs.GetXattrs(call.PathOfBucket(call.name.bucket)));
    for (const proto::Xattr& xattr : all.xattrs()) {
      if (xattr.name() == TagsXattr()) stored = xattr.value();
    }
    if (stored.empty()) co_return Refuse(kNoSuchTagSet, "the bucket has no tags");
  }
  XmlWriter xml("Tagging");
  xml.Open("TagSet");
  for (const auto& [key, value] : ParseQuery(stored).value_or(Fields()))
    xml.Open("Tag").Add("Key", key).Add("Value", value).Close();
  co_return co_await call.reply.SendXml(xml);
}

Task<S3Status> PutTagging(Call& call) {
  PICKET_CO_ASSIGN(tags, ParseTagging(call.document));
  PICKET_CO_ASSIGN(stored, EncodeTags(tags, call.name.key.empty() ? kMaxBucketTags : kMaxObjectTags));
  PICKET_CO_TRY(co_await ReplaceTags(call, std::move(stored)));
  co_return call.reply.SendEmpty(200);
}

Task<S3Status> DeleteTagging(Call& call) {
  PICKET_CO_TRY(co_await ReplaceTags(call, ""));
  co_return call.reply.SendEmpty(204);
}

}  // namespace picket::gateway::s3
