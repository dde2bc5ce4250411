#include "master/writing/objects/key_listing.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/buckets.h"
#include "master/writing/objects/sorted_entries.h"
#include "master/writing/service/object_attributes.h"

namespace picket {
namespace {

bool IsUploadName(const std::string& name) { return name.starts_with(kUploadNamePrefix); }

}  // namespace

Result<bool> KeyListing::Step() {
  auto at = ResolveBucket(names_, request_.caller(), request_.path());
  if (!at) return Fail(at.error());
  const std::string top(cursor_.prefix().substr(0, cursor_.prefix().rfind('/') + 1));
  if (!top.empty()) {
    const auto below = Path::Parse("/" + top);
    if (!below || ("/" + top).contains("//") || top.size() > kMaxObjectKeyBytes) return true;
    if (std::ranges::any_of(below->names(), IsUploadName)) return true;
    at = names_.Resolve(&request_.caller(), at->path.Absolute() + below->Absolute(), Purpose::kRead);
    if (!at) return Fail(at.error());
    if (!at->target || !at->target->is_directory()) return true;
  }
  if (store_.ReadsAreSlow()) step_size_ = kNamesPerSlowStep;
  cost_ = 0;
  cost_limit_ = step_size_;
  step_began_ = cursor_.position();
  PICKET_ASSIGN(done, Visit(*at->target, top));
  response_.set_more(!done);
  return done || cursor_.room() == 0;
}

Result<bool> KeyListing::Visit(const Entry& directory, const std::string& key) {
  const Status listable = CheckListing(names_, request_.caller(), directory);
  if (!listable) cost_ += static_cast<size_t>(std::ranges::count(key, '/'));  // the refusal looks up its path
  // An implicit directory that cannot be searched for a key is taken to have one.
  if (!directory.inode.implicit() || (!listable && !cursor_.Fold(key).empty())) PICKET_TRY(Add(directory, key));
  if (cursor_.HasPassedAllOf(key)) return true;
  if (!PICKET_MUTANT(s3_list_access)) PICKET_TRY(listable);
  auto done = VisitEntries(directory, key);
  if (done && *done) cursor_.PassAllOf(key);
  return done;
}

Result<bool> KeyListing::VisitEntries(const Entry& directory, const std::string& key) {
  const size_t page_size = step_size_ / 4;
  const auto position = [this, &key] {
    return cursor_.position().starts_with(key) ? std::string_view(cursor_.position()).substr(key.size()) : "";
  };
  const bool folded = !cursor_.Fold(key).empty();  // then one key is enough
  SortedEntries order(names_, directory, &cost_);
  PICKET_TRY(order.Resume(position()));
  for (size_t taken = 0; !cursor_.HasPassedAllOf(key); ++taken) {
    const bool advanced = cursor_.position() != step_began_;
    if (!advanced) cost_limit_ = cost_ + step_size_;  // else a deep directory would yield one key in each step
    if (cursor_.room() == 0 || cost_ >= cost_limit_) return false;
    // On the way back to a position further down, most of a page would be read for nothing.
    const bool few = folded || (!advanced && cost_ >= step_size_) || position().contains('/');
    PICKET_ASSIGN(next, order.Next(position(), std::min(page_size, taken + (few ? 1 : cursor_.room()))));
    if (!next) break;
    const Entry& entry = *next;
    const std::string child = key + entry.inode.name() + (entry.is_directory() ? "/" : "");
    const bool wanted = child.starts_with(cursor_.prefix());
    if (!wanted && child > cursor_.prefix()) break;
    const bool visible = wanted && child.size() <= kMaxObjectKeyBytes && !IsUploadName(entry.inode.name());
    if (!entry.is_directory()) {
      if (visible && entry.is_file() && !entry.inode.has_special()) PICKET_TRY(Add(entry, child));
      cursor_.Pass(child);
    } else if (!visible) {
      cursor_.PassAllOf(child);
    } else if (auto done = Visit(entry, child); !done || !*done) {
      return done;
    }
  }
  return true;
}

Status KeyListing::Add(const Entry& entry, const std::string& key) {
  if (key <= cursor_.position()) return {};
  const std::string_view common = cursor_.Fold(key);
  if (!common.empty() && !cursor_.TakeCommonPrefix(common)) return {};
  cursor_.Pass(key);
  proto::KeyEntry* const added = response_.add_entries();
  added->set_key(common.empty() ? key : std::string(common));
  if (common.empty()) Describe(entry, added->mutable_status());
  if (common.empty() && entry.is_directory()) {
    PICKET_TRY(DescribeObject(store_, names_, request_.caller(), entry, added->mutable_status()));
  }
  cursor_.CountEntry(added->ByteSizeLong());
  return {};
}

void KeyListing::Describe(const Entry& entry, proto::FileStatus* status) const {
  const record::Inode& inode = entry.inode;
  status->set_inode(entry.id.value);
  status->set_type(entry.is_directory() ? proto::DIRECTORY : proto::REGULAR);
  status->set_owner(inode.owner());
  status->set_mtime_ns(inode.mtime_ns());
  status->set_length(inode.length());
  status->set_create_revision(inode.create_revision());
  status->set_mod_revision(inode.mod_revision());
  status->set_as_of(entry.as_of);
  if (entry.as_of == kNow && sessions_.IsOpen(entry.id)) {
    status->set_open(true);
    status->set_published_length(sessions_.Find(entry.id)->published_length);
  }
  if (inode.has_content_tag() && MayReadObject(names_, request_.caller(), entry)) {
    *status->mutable_content_tag() = inode.content_tag();
  }
}

}  // namespace picket
