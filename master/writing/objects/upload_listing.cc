#include "master/writing/objects/upload_listing.h"

#include <string>

#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/buckets.h"
#include "master/metadata/store/keys.h"

namespace picket {

proto::Upload DescribeUpload(const StoredUpload& upload, std::string_view key) {
  proto::Upload out;
  out.set_key(std::string(key));
  out.set_id(std::string(UploadTable::IdIn(upload.key)));
  out.set_owner(upload.row.owner());
  out.set_started_ns(upload.row.started_ns());
  return out;
}

UploadListing::UploadListing(MetaStore& store, const Namespace& names, UploadTable uploads,
                             const proto::ListUploadsRequest& request)
    : store_(store), names_(names), uploads_(uploads), request_(request), cursor_(&request) {
  const std::string of_key = request.start_after() + '\0';
  request.start_after_id().empty() ? cursor_.PassAllOf(of_key) : cursor_.Pass(of_key + request.start_after_id());
}

Result<bool> UploadListing::Step() {
  constexpr size_t kRowsPerStep = 128;
  constexpr size_t kDirectoriesPerStep = 2048;
  PICKET_ASSIGN(bucket, ResolveBucket(names_, request_.caller(), request_.path()));
  PICKET_TRY(CheckListing(names_, request_.caller(), *bucket.target));
  const std::string directory = bucket.path.Absolute() + "/";
  const std::string base = std::string(keys::kUploads) + directory;
  PICKET_ASSIGN(rows, store_.Scan(base + request_.prefix(), base + cursor_.position(), kRowsPerStep));
  size_t directories = 0;
  for (const MetaRow& row : rows) {
    response_.set_more(cursor_.room() == 0);
    if (response_.more() || directories >= kDirectoriesPerStep) return response_.more();
    const std::string_view position = std::string_view(row.key).substr(base.size());
    const std::string key(position.substr(0, position.find('\0')));
    if (position <= cursor_.position()) continue;
    cursor_.Pass(position);
    const auto target = Path::Parse(directory + key);
    if (!target || !key.starts_with(cursor_.prefix())) continue;
    directories += target->names().size();
    PICKET_TRY(Add(*target, key, UploadTable::IdIn(position)));
  }
  return rows.size() < kRowsPerStep;
}

Status UploadListing::Add(const Path& target, std::string_view key, std::string_view id) {
  const auto upload = uploads_.FindToManage(target, id, request_.caller());
  if (!upload) {
    const bool hidden = upload.error().code == Code::kNotFound || upload.error().code == Code::kPermissionDenied;
    return hidden ? Status() : Fail(upload.error());
  }
  const std::string_view common = cursor_.Fold(key);
  if (!common.empty() && !cursor_.TakeCommonPrefix(common)) return {};
  proto::Upload* const added = response_.add_entries();
  if (common.empty()) {
    *added = DescribeUpload(*upload, key);
  } else {
    added->set_key(std::string(common));
  }
  cursor_.CountEntry(added->ByteSizeLong());
  return {};
}

}  // namespace picket
