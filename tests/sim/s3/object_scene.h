// A scene with one bucket, which is kDirectory. Objects have the bytes of Scene::ExpectFile.
#pragma once

#include <gmock/gmock.h>

#include <memory>
#include <string>
#include <vector>

#include "client/core/bucket.h"
#include "tests/sim/coding/conversion_scene.h"

namespace picket::sim {

class ObjectScene : public ConversionScene {
 protected:
  using Names = std::vector<std::string>;

  explicit ObjectScene(const Cluster::Shape& shape = Servers(3)) : ConversionScene(shape) {}

  static proto::ContentTag Tag(const std::string& etag, const std::string& upload_id = "") {
    proto::ContentTag tag;
    tag.set_etag(etag);
    tag.set_upload_id(upload_id);
    return tag;
  }
  static ObjectAttributes Attribute(const std::string& name, const std::string& value) {
    ObjectAttributes attributes;
    attributes.Add()->set_name(name);
    attributes[0].set_value(value);
    return attributes;
  }
  static proto::Conditions IfAbsent() {
    proto::Conditions conditions;
    conditions.set_if_absent(true);
    return conditions;
  }
  template <class T>
  static ErrorDetail DetailOf(const Result<T>& result) {
    return result ? ErrorDetail::kNone : result.error().detail;
  }
  // Do, for a task that must succeed.
  template <class T>
  T Must(Task<Result<T>> task) {
    Result<T> result = Do(std::move(task));
    EXPECT_TRUE(result) << result.error().ToString();
    return std::move(result).value();
  }

  // Its ETag is its key.
  proto::FileStatus PutObject(const std::string& key, size_t size = 10) {
    return Must(bucket_.Put({key}, PatternBuffer(1, 0, size), Tag(key)));
  }
  // Written, but not closed.
  std::unique_ptr<FileWriter> BeginObject(ObjectWrite write, Bucket* bucket = nullptr) {
    auto writer = Must((bucket != nullptr ? *bucket : bucket_).Create(std::move(write)));
    Must(writer->Write(PatternBuffer(1, 0, 100)));
    Must(writer->Flush());
    return writer;
  }
  void DeleteKey(const std::string& key) { Must(bucket_.Delete(key, /*skip_trash=*/true)); }
  std::string ETagOf(const std::string& key) { return Must(bucket_.Head(key)).content_tag().etag(); }
  bool HasPath(const std::string& key) { return Do(fs_->Stat(bucket_.PathOf(key))).has_value(); }
  // From all pages.
  Names Keys(KeyQuery query = {}) {
    Names keys;
    for (int pages = 0; pages < 1000; ++pages) {
      const auto page = Must(bucket_.List(query));
      for (const proto::KeyEntry& entry : page.entries) keys.push_back(entry.key());
      if (!page.more) break;
      EXPECT_EQ(page.entries.size(), query.limit);
      query.start_after = keys.back();
    }
    return keys;
  }

  Task<Result<proto::FileStatus>> PutPart(const std::string& key, const std::string& id, uint32_t number,
                                          Buffer bytes) {
    return bucket_.Put({.key = key, .upload_id = id, .part_number = number}, std::move(bytes), Tag("part"));
  }
  // Begins an upload with parts of these sizes, and returns its ID.
  std::string UploadParts(const std::string& key, const std::vector<uint64_t>& sizes) {
    std::string id = Must(bucket_.BeginUpload(key, {})).id();
    uint64_t offset = 0;
    for (uint32_t number = 0; const uint64_t size : sizes) {
      Must(PutPart(key, id, ++number, PatternBuffer(1, offset, size)));
      offset += size;
    }
    return id;
  }
  std::vector<UploadedPart> PartsOf(const std::string& key, const std::string& id) {
    return Must(bucket_.ListParts(key, id, 0, 1000)).entries;
  }
  // Returns whether the object was made of the parts' chunks.
  bool Complete(const std::string& key, const std::string& id) {
    return Must(bucket_.CompleteUpload({key}, PartsOf(key, id), Tag("whole", id))).has_value();
  }
  proto::QuotaInfo Usage() { return Must(fs_->ListQuotas(kDirectory)).quotas(0); }

  Bucket bucket_{fs_.get(), kDirectory};
  FileSystem ann_ = fs_->As({.user = "ann", .group = "ann", .groups = {}});
  Bucket anns_{&ann_, kDirectory};
};

}  // namespace picket::sim
