// picket._native: the calls of the public library, made without the GIL. picket/_native.pyi describes them.
// The Python layer keeps the library's rules about threads.
#include <unistd.h>

#include <chrono>

#include "client/python/native/convert.h"
#include "client/python/native/gil.h"
#include "client/python/native/unasked_close.h"
#include "picket/cancellation.h"
#include "picket/process.h"

namespace picket::python {
namespace {

template <class T>
using Class = py::class_<T, std::shared_ptr<T>>;

constexpr uint32_t kCleanUpTimeoutMs = 5000;  // of a step that the expiry of a lease makes up for

// 0: without a timeout.
std::shared_ptr<client::Cancellation> NewCancellation(uint32_t timeout_ms) {
  if (timeout_ms == 0) return std::make_shared<client::Cancellation>();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(timeout_ms);
  return std::make_shared<client::Cancellation>([deadline] { return std::chrono::steady_clock::now() < deadline; });
}

// Runs `function(released)` without the GIL. The main thread runs signal handlers while it waits, and an exception of
// theirs cancels the call and is raised.
template <class Function>
auto Interruptibly(Function function) {
  auto result = [&] {
    ReleasedGil released;
    if (::gettid() != ::getpid()) return function(released);
    const client::Cancellation signals(
        [&] { return released.WithGil([] { return PyErr_Occurred() == nullptr && PyErr_CheckSignals() == 0; }); });
    const client::Cancellation::Scope scope(signals);
    return function(released);
  }();
  if (PyErr_Occurred() != nullptr) throw py::error_already_set();
  return result;
}

template <class Function>
py::object WithoutGil(Function function) {
  return ToPython::Return(Interruptibly([&](ReleasedGil&) { return function(); }));
}

// The latest time that has certainly come.
py::object SafeTime(client::Client& self) {
  return WithoutGil([&self]() -> client::Result<int64_t> {
    const auto clock = self.SafeClock();
    if (!clock) return std::unexpected(clock.error());
    return std::min(clock->master_ns, clock->safe_ns);
  });
}

// For a call whose handle holds a lease. After a pending signal, Python would drop the handle without calling `undo`.
template <class Return, class Options, class Undo>
auto Acquiring(Return (client::Client::*method)(std::string_view, const Options&), Undo undo) {
  return [method, undo](client::Client& self, std::string_view path, const Options& options) {
    auto handle = Interruptibly([&](ReleasedGil&) { return (self.*method)(path, options); });
    if (!handle) return ToPython::Return(std::move(handle));
    try {
      int failed = 0;
      ParkAtShutdown([&] { failed = PyErr_CheckSignals(); });
      if (failed != 0) throw py::error_already_set();
    } catch (const py::error_already_set&) {
      const auto timeout = NewCancellation(kCleanUpTimeoutMs);
      const client::Cancellation::Scope scope(*timeout);
      std::ignore = Interruptibly([&](ReleasedGil&) { return std::invoke(undo, **handle); });
      throw;
    }
    return ToPython::Return(std::move(handle));
  };
}

py::object RunCancellably(const client::Cancellation& self, py::handle function) {
  const client::Cancellation::Scope scope(self);
  PyObject* result = nullptr;
  ParkAtShutdown([&] { result = PyObject_CallNoArgs(function.ptr()); });
  if (result == nullptr) throw py::error_already_set();
  return py::reinterpret_steal<py::object>(result);
}

template <class Return, class Object, class... Arguments>
auto Blocking(Return (Object::*method)(Arguments...)) {
  return [method](Object& object, Arguments... arguments) {
    return WithoutGil([&] { return (object.*method)(arguments...); });
  };
}

// The memory of a contiguous bytes-like object.
class BorrowedBytes {
 public:
  BorrowedBytes(py::handle object, int flags) {
    if (PyObject_GetBuffer(object.ptr(), &view_, flags) != 0) throw py::error_already_set();
  }
  ~BorrowedBytes() { PyBuffer_Release(&view_); }
  BorrowedBytes(const BorrowedBytes&) = delete;

  void* data() const { return view_.buf; }
  size_t size() const { return static_cast<size_t>(view_.len); }

 private:
  Py_buffer view_{};
};

py::object Connect(const client::Options& options) {
  return WithoutGil([&] { return client::Client::Connect(options); });
}

py::object Update(client::Client& self, const std::string& path, py::handle change) {
  return ToPython::Return(Interruptibly([&](ReleasedGil& released) {
    return self.Update(path, [&](const client::FileContent& now) {
      return released.WithGil([&] {
        const py::object old = now.exists ? ToPython::From(now) : py::none();
        PyObject* changed = nullptr;
        ParkAtShutdown([&] { changed = PyObject_CallOneArg(change.ptr(), old.ptr()); });
        if (changed == nullptr) throw py::error_already_set();
        const auto owned = py::reinterpret_steal<py::object>(changed);
        return owned.cast<std::optional<std::string>>();
      });
    });
  }));
}

py::object Read(client::Reader& self, py::handle buffer) {
  const BorrowedBytes into(buffer, PyBUF_WRITABLE);
  return WithoutGil([&] { return self.Read(into.data(), into.size()); });
}

py::object ReadAt(client::Reader& self, uint64_t offset, py::handle buffer) {
  const BorrowedBytes into(buffer, PyBUF_WRITABLE);
  return WithoutGil([&] { return self.ReadAt(offset, into.data(), into.size()); });
}

py::object Space(client::Writer& self) {
  const std::span<char> space = self.Space();
  return py::memoryview::from_memory(space.data(), std::ssize(space));
}

py::object NextRecords(client::RecordReader& self) {
  constexpr size_t kMaxRecords = 1024;
  constexpr size_t kMaxBytes = 1 << 20;
  return WithoutGil([&] {
    std::vector<client::Result<client::Record>> records;
    for (size_t bytes = 0; records.size() < kMaxRecords && bytes < kMaxBytes;) {
      auto record = self.Next();
      if (!record) records.emplace_back(std::unexpect, record.error());
      if (!record || !*record) break;
      bytes += (*record)->bytes.size();
      records.emplace_back(std::move(**record));
    }
    return records;
  });
}

py::object ReadRanges(client::Client& self, const std::vector<client::FileRange>& ranges) {
  return WithoutGil([&] {
    std::vector<client::Result<client::FileContent>> contents;  // which become bytes, and not str
    for (auto& range : self.ReadRanges(ranges)) {
      if (range) {
        contents.emplace_back(client::FileContent{true, std::move(*range), {}});
      } else {
        contents.emplace_back(std::unexpect, range.error());
      }
    }
    return contents;
  });
}

void CallOnRelease(PyObject* capsule) {
  auto* const callback = static_cast<PyObject*>(PyCapsule_GetPointer(capsule, nullptr));
  const py::error_scope raised;  // an exception may be unwinding the stack
  PyObject* const result = PyObject_CallNoArgs(callback);
  if (result == nullptr) PyErr_WriteUnraisable(callback);
  Py_XDECREF(result);
  Py_DECREF(callback);
}

py::object OnRelease(py::handle callback) {
  PyObject* const capsule = PyCapsule_New(callback.ptr(), nullptr, CallOnRelease);
  if (capsule == nullptr) throw py::error_already_set();
  callback.inc_ref();
  return py::reinterpret_steal<py::object>(capsule);
}

void DefineHandles(py::module_& module) {
  Class<client::Reader>(module, "Reader")
      .def("read", Read)
      .def("read_at", ReadAt)
      .def("seek", Blocking(&client::Reader::Seek))
      .def("length", Blocking(&client::Reader::Length))
      .def("status", [](client::Reader& self) { return ToPython::From(self.status()); });
  Class<client::Writer>(module, "Writer")
      .def("space", Space)
      .def("overwrite", Blocking(&client::Writer::Overwrite))
      .def("advance", Blocking(&client::Writer::Advance))
      .def("flush", Blocking(&client::Writer::Flush))
      .def("sync", Blocking(&client::Writer::Sync))
      .def("close", Blocking(&client::Writer::Close))
      .def("name_state", [](client::Writer& self) { return ToPython::From(self.name_state()); })
      .def("close_unasked",
           [](client::Writer& self, std::optional<client::NameState> opened) {
             return WithoutGil([&] { return CloseUnasked(self, opened); });
           })
      .def("abandon", Blocking(&client::Writer::Abandon))
      .def("warnings", &client::Writer::warnings);
  Class<client::RecordAppender>(module, "RecordAppender")
      .def("append_all", Blocking(&client::RecordAppender::AppendAll))
      .def("flush", Blocking(&client::RecordAppender::Flush))
      .def("close", Blocking(&client::RecordAppender::Close));
  Class<client::RecordReader>(module, "RecordReader")
      .def("next", NextRecords)
      .def("seek", Blocking(&client::RecordReader::Seek));
  Class<client::Lock>(module, "Lock")
      .def("sequencer", &client::Lock::sequencer)
      .def("generation", &client::Lock::generation)
      .def("release", Blocking(&client::Lock::Release));
}

void DefineClient(py::module_& module) {
  using Client = client::Client;
  py::class_<client::VolumeOptions>(module, "VolumeOptions").def(py::init<uint64_t, bool, uint32_t>());
  py::class_<client::VolumeCloneOptions>(module, "VolumeCloneOptions").def(py::init<std::string, uint64_t>());
  Class<Client>(module, "Client")
      .def("master", &Client::master)
      .def("open", Blocking(&Client::Open))
      .def("create", Acquiring(&Client::Create, &client::Writer::Abandon))
      .def("append", Acquiring(&Client::Append, &client::Writer::Close))
      .def("append_records", Acquiring(&Client::AppendRecords, &client::RecordAppender::Close))
      .def("read_records", Blocking(&Client::ReadRecords))
      .def("read_files", Blocking(&Client::ReadFiles))
      .def("read_ranges", ReadRanges)
      .def("s3_urls", Blocking(&Client::Gateways))
      .def("write_files", Blocking(&Client::WriteFiles))
      .def("reflink_files", Blocking(&Client::ReflinkFiles))
      .def("update", Update)
      .def("stat", Blocking(&Client::Stat))
      .def("safe_time_ns", SafeTime)
      .def("check_write_file", Blocking(&Client::CheckWriteFile))
      .def("stat_many", Blocking(&Client::StatMany))
      .def("list_page", Blocking(&Client::List))
      .def("mkdir", Blocking(&Client::Mkdir))
      .def("mkdir_many", Blocking(&Client::MkdirMany))
      .def("rename", Blocking(&Client::Rename))
      .def("remove", Blocking(py::overload_cast<std::string_view, const client::RemoveOptions&>(&Client::Remove)))
      .def("set_mode", Blocking(&Client::SetMode))
      .def("set_times", Blocking(&Client::SetTimes))
      .def("snapshots", Blocking(&Client::Snapshots))
      .def("take_snapshot", Blocking(&Client::TakeSnapshot))
      .def("remove_snapshot", Blocking(&Client::RemoveSnapshot))
      .def("watch", Blocking(&Client::Watch))
      .def("create_volume", Blocking(&Client::CreateVolume))
      .def("get_volume", Blocking(&Client::GetVolume))
      .def("list_volumes", Blocking(&Client::ListVolumes))
      .def("resize_volume", Blocking(&Client::ResizeVolume))
      .def("remove_volume", Blocking(&Client::RemoveVolume))
      .def("clone_volume", Blocking(&Client::CloneVolume))
      .def("grant_volume", Blocking(&Client::GrantVolume))
      .def("revoke_volume", Blocking(&Client::RevokeVolume))
      .def("set_guard", Blocking(&Client::SetGuard))
      .def("clear_guard", Blocking(&Client::ClearGuard))
      .def("get_guard", Blocking(&Client::GetGuard))
      .def("list_guards", Blocking(&Client::ListGuards))
      .def("list_lock_marks", Blocking(&Client::ListLockMarks))
      .def("reset_lock_mark", Blocking(&Client::ResetLockMark))
      .def("take_lock", Acquiring(&Client::TakeLock, &client::Lock::Release))
      .def("under_lock", Blocking(&Client::UnderLock))
      .def("check_sequencer", Blocking(&Client::CheckSequencer));
}

}  // namespace

PYBIND11_MODULE(_native, module) {
  client::StopClientsAtExit();
  failure_type = PyErr_NewException("picket._native.Failure", nullptr, nullptr);
  if (failure_type == nullptr) throw py::error_already_set();
  module.attr("Failure") = py::handle(failure_type);
  module.attr("version") = client::LibraryVersion();
  Class<client::Cancellation>(module, "Cancellation")
      .def(py::init(&NewCancellation), py::arg("timeout_ms") = 0)
      .def("run", RunCancellably)
      .def("cancel", &client::Cancellation::Cancel);
  DefineHandles(module);
  DefineClient(module);
  module.def("connect", Connect);
  module.def("who_am_i",
             [](const client::Options& options) { return WithoutGil([&] { return client::WhoAmI(options); }); });
  module.def("create_access_key", [](const client::Options& options, const client::AccessKeyOptions& key) {
    return WithoutGil([&] { return client::CreateAccessKey(options, key); });
  });
  module.def("on_release", OnRelease);
  module.def("finalize", [](py::handle object) { PyObject_CallFinalizer(object.ptr()); });
}

}  // namespace picket::python
