// picket._native: the calls of the public library, made without the GIL. picket/_native.pyi describes them.
// The Python layer keeps the library's rules about threads and fork().
#include <openssl/crypto.h>

#include "client/python/native/convert.h"
#include "client/python/native/gil.h"
#include "picket/cancellation.h"

namespace picket::python {
namespace {

template <class T>
using Class = py::class_<T, std::shared_ptr<T>>;

template <class Function>
py::object WithoutGil(Function function) {
  return ToPython::Return([&] {
    const ReleasedGil released;
    return function();
  }());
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
  return ToPython::Return([&] {
    ReleasedGil released;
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
  }());
}

py::object Read(client::Reader& self, py::handle buffer, uint32_t timeout_ms) {
  const BorrowedBytes into(buffer, PyBUF_WRITABLE);
  return WithoutGil([&]() -> client::Result<std::optional<size_t>> {
    if (!self.Poll(timeout_ms)) return std::nullopt;
    return self.Read(into.data(), into.size());
  });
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

void DefineHandles(py::module_& module) {
  Class<client::Reader>(module, "Reader")
      .def("read", Read)
      .def("read_at", ReadAt)
      .def("seek", Blocking(&client::Reader::Seek))
      .def("length", Blocking(&client::Reader::Length))
      .def("status", [](client::Reader& self) { return ToPython::From(self.status()); });
  Class<client::Writer>(module, "Writer")
      .def("space", Space)
      .def("advance", Blocking(&client::Writer::Advance))
      .def("flush", Blocking(&client::Writer::Flush))
      .def("sync", Blocking(&client::Writer::Sync))
      .def("close", Blocking(&client::Writer::Close))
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
  Class<Client>(module, "Client")
      .def("master", &Client::master)
      .def("open", Blocking(&Client::Open))
      .def("create", Blocking(&Client::Create))
      .def("append", Blocking(&Client::Append))
      .def("append_records", Blocking(&Client::AppendRecords))
      .def("read_records", Blocking(&Client::ReadRecords))
      .def("read_files", Blocking(&Client::ReadFiles))
      .def("write_files", Blocking(&Client::WriteFiles))
      .def("reflink_files", Blocking(&Client::ReflinkFiles))
      .def("update", Update)
      .def("stat", Blocking(&Client::Stat))
      .def("can_publish_at_close", Blocking(&Client::CanPublishAtClose))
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
      .def("set_guard", Blocking(&Client::SetGuard))
      .def("clear_guard", Blocking(&Client::ClearGuard))
      .def("get_guard", Blocking(&Client::GetGuard))
      .def("list_guards", Blocking(&Client::ListGuards))
      .def("list_lock_marks", Blocking(&Client::ListLockMarks))
      .def("reset_lock_mark", Blocking(&Client::ResetLockMark))
      .def("take_lock", Blocking(&Client::TakeLock))
      .def("under_lock", Blocking(&Client::UnderLock))
      .def("check_sequencer", Blocking(&Client::CheckSequencer));
}

}  // namespace

// The interpreter exits without waiting for the clients' threads, so what they use must never be destroyed. The linker
// sends the module's registrations of static destructors here.
int KeepUntilExit(void (* /*destructor*/)(void*), void* /*object*/, void* /*library*/) asm("__wrap___cxa_atexit");
int KeepUntilExit(void (* /*destructor*/)(void*), void* /*object*/, void* /*library*/) { return 0; }

PYBIND11_MODULE(_native, module) {
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);  // see KeepUntilExit
  ::on_exit(ExitAtOnceIfBusy, nullptr);
  failure_type = PyErr_NewException("picket._native.Failure", nullptr, nullptr);
  if (failure_type == nullptr) throw py::error_already_set();
  module.attr("Failure") = py::handle(failure_type);
  module.attr("version") = client::LibraryVersion();
  Class<client::Cancellation>(module, "Cancellation")
      .def(py::init())
      .def("enter", &client::Cancellation::Enter)
      .def_static("exit", &client::Cancellation::Exit)
      .def("cancel", &client::Cancellation::Cancel);
  DefineHandles(module);
  DefineClient(module);
  module.def("connect", Connect);
}

}  // namespace picket::python
