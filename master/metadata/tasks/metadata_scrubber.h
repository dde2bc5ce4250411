// Reads every table of the metadata again once in a period, at a bounded rate, and compares it with what was written
// (table_sums): rot, lost files and older copies are found before their rows are needed.
//
// 1. What is damaged is read twice before it is called so, and then the master answers nothing from its metadata any more
//    (MetaStore::Condemn): wrong metadata would delete good replicas. A restart does not serve them either (MetaDatabase).
// 2. One that cannot be read says nothing yet: it is tried again and again.
// 3. A restart goes on where the pass was, but for the last minute.
// Runs on the master's executor; tables are read through Env::Offload.
#pragma once

#include <string>

#include "common/env/env.h"
#include "master/metadata/store/meta_store.h"
#include "proto/metadata_scrub_record.pb.h"

namespace picket {

class MetadataScrubber {
 public:
  struct Options {
    std::string file;               // where it remembers how far it is
    Nanos period = 24h;             // from pass to pass; 0: nothing is read
    uint64_t bytes_per_second = 0;  // 0: no limit
  };
  MetadataScrubber(Env& env, MetaStore& store, Options options)
      : env_(env), store_(store), options_(std::move(options)) {}

  // For ever, or until the metadata are damaged.
  Task<> Run();

  const record::MetadataScrub& progress() const { return record_; }
  // A note for the cluster's report; "" when nothing is to be said.
  std::string Describe() const { return trouble_; }
  // Empty unless the scrub is off or overdue.
  std::string DescribeDelay() const;

  static constexpr Nanos kSaveEvery = 1min;
  static constexpr Nanos kReadAgain = 1min;
  static constexpr Nanos kLook = 1s;  // for the database, while it is opened again

 private:
  struct Checked;
  // The first table from `from` on, read: nothing when there is none.
  Task<std::shared_ptr<Checked>> Check(uint64_t from);
  Task<> Load();
  Task<> Step();
  Task<> Save();
  void EndPass();

  Env& env_;
  MetaStore& store_;
  const Options options_;
  record::MetadataScrub record_;
  std::string trouble_;
  Mono saved_{};
};

}  // namespace picket
