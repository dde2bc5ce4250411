// A leveldb::Env that keeps every change of one directory in memory until Apply, and passes calls through afterwards.
// Opening a LevelDB rewrites and deletes files. With this Env it can be opened, checked and written to, and the start
// can still be refused without any change to the directory.
//
// Before Apply, Sync makes nothing durable, compactions wait, and LevelDB's info log is dropped. Thread-safe.
#pragma once

#include <leveldb/env.h>

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace picket {

class DeferredEnv final : public leveldb::EnvWrapper {
 public:
  // `names` are the entries of `dir`, which need not exist yet.
  DeferredEnv(leveldb::Env* env, std::string dir, const std::vector<std::string>& names);
  ~DeferredEnv() override;

  // Until Apply, reads of that file get `content` instead of what is on the disk.
  void Substitute(const std::string& path, std::string content);
  // Makes the changes durable, in an order in which a crash at any point leaves a valid database. If a new file cannot
  // be written, those written so far are removed again. After a failure, reads go on from memory. Call it once.
  leveldb::Status Apply();
  bool applied() const { return applied_; }
  // Call before the database is closed, which waits for the compaction that it has scheduled.
  void CancelCompactions();

  leveldb::Status NewSequentialFile(const std::string& path, leveldb::SequentialFile** out) override;
  leveldb::Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** out) override;
  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** out) override;
  leveldb::Status NewAppendableFile(const std::string& path, leveldb::WritableFile** out) override;
  bool FileExists(const std::string& path) override;
  leveldb::Status GetChildren(const std::string& dir, std::vector<std::string>* out) override;
  leveldb::Status GetFileSize(const std::string& path, uint64_t* size) override;
  leveldb::Status RemoveFile(const std::string& path) override;
  leveldb::Status RenameFile(const std::string& from, const std::string& to) override;
  leveldb::Status CreateDir(const std::string& dir) override;
  leveldb::Status LockFile(const std::string& path, leveldb::FileLock** lock) override;
  leveldb::Status UnlockFile(leveldb::FileLock* lock) override;
  leveldb::Status NewLogger(const std::string& path, leveldb::Logger** out) override;
  void Schedule(void (*function)(void*), void* arg) override;

 private:
  using Content = std::shared_ptr<std::string>;
  using Job = std::pair<void (*)(void*), void*>;
  struct NewFile;
  struct Rename {
    std::string from;
    std::string to;
    bool required = false;  // false for the rotation of the info log
  };
  class Reader;
  class Writer;
  class InfoLog;

  // Null if the file is not in memory.
  Content InMemory(const std::string& path);
  leveldb::Status CreateFiles();
  leveldb::Status SwitchToNewFiles();

  const std::string dir_;
  std::atomic<bool> applied_ = false;
  std::mutex mutex_;  // guards all below until applied_
  bool cancelled_ = false;
  std::map<std::string, Content> files_;  // the directory as LevelDB sees it; null: as on the disk
  std::vector<std::shared_ptr<NewFile>> created_;
  std::vector<Rename> renames_;
  std::set<std::string> removals_;
  std::vector<Job> jobs_;
  std::string lock_path_;
  leveldb::FileLock* lock_ = nullptr;
  std::string info_log_path_;
  std::unique_ptr<leveldb::Logger> info_log_;
};

}  // namespace picket
