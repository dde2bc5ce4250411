// The library's values as plain tuples, in the order of the fields in picket/values.py, and its options from tuples.
// Nothing here runs Python code (see gil.h). REQUIRES: the GIL.
#pragma once

#include <pybind11/pybind11.h>
#include <pybind11/stl.h>

#include <concepts>

#include "client/python/native/unasked_close.h"
#include "picket/access_keys.h"
#include "picket/client.h"
#include "picket/security.h"

namespace picket::python {

namespace py = pybind11;

inline PyObject* failure_type = nullptr;  // _native.Failure

// A class, so that its overloads can call each other in any order.
struct ToPython {
  template <class... Fields>
  static py::object Tuple(const Fields&... fields) {
    py::tuple tuple(sizeof...(fields));
    Py_ssize_t index = 0;
    for (const py::object& field : {From(fields)...}) PyTuple_SET_ITEM(tuple.ptr(), index++, field.inc_ref().ptr());
    return tuple;
  }

  static py::object From(const py::object& object) { return object; }
  static py::object From(std::integral auto number) { return py::cast(number); }
  static py::object From(const std::string& text) {
    PyObject* const decoded = PyUnicode_DecodeUTF8(text.data(), std::ssize(text), "surrogateescape");
    if (decoded == nullptr) throw py::error_already_set();
    return py::reinterpret_steal<py::object>(decoded);
  }
  static py::object From(const client::Error& error) {
    const client::ErrorKind kind = error.cluster_full ? client::ErrorKind::kNoSpace : error.kind;
    const client::Error advised = client::WithGuardAdvice(
        error, "in Python, make it through `with client.lock(LOCK) as held`, and give tools held.storage_options");
    return py::handle(failure_type)(Tuple(std::string(ErrorKindName(kind)), error.code, advised.ToString()));
  }
  static py::object From(const client::FileStatus& s) {
    return Tuple(s.path, s.type == client::FileType::kDirectory, s.length, s.mode, s.owner, s.group, s.mtime_ns,
                 s.inode, s.mod_revision, s.replication, s.open, s.special.kind != client::SpecialKind::kNone,
                 s.special.target, s.public_by_acl, s.public_by_policy, s.has_acl);
  }
  static py::object From(const client::ListPage& page) { return Tuple(page.entries, page.more, page.is_file); }
  static py::object From(const client::FileContent& file) { return py::bytes(file.bytes); }
  static py::object From(const client::WrittenFile& file) { return Tuple(file.status, file.warnings); }
  static py::object From(const client::NameState& s) { return Tuple(s.revision, s.directory, s.inode, s.version); }
  static py::object From(const client::WriteCheck& check) { return Tuple(check.acceptable, check.name_state); }
  static py::object From(const UnaskedClose& close) { return Tuple(close.name_state, close.notice); }
  static py::object From(const client::Record& record) { return Tuple(record.offset, py::bytes(record.bytes)); }
  static py::object From(const client::Snapshot& s) { return Tuple(s.path, s.name, s.content, s.made_at_ns); }
  static py::object From(const client::WatchEvent& e) {
    return Tuple(std::string(WatchKindName(e.kind)), e.path, e.to, e.is_directory, e.length, e.time_ns, e.cursor);
  }
  static py::object From(const client::WatchPage& page) { return Tuple(page.events, page.cursor, page.more); }
  static py::object From(const client::Guard& g) {
    return Tuple(g.path, g.lock, g.arming, g.set_by, g.set_at_ns, g.held, g.holder);
  }
  static py::object From(const client::GuardPage& page) { return Tuple(page.guards, page.next); }
  static py::object From(const client::VolumeGrant& grant) { return Tuple(grant.id, grant.host); }
  static py::object From(const client::VolumeMount& m) {
    return Tuple(m.id, m.user, m.address, m.mount_point, m.silent, m.ending);
  }
  static py::object From(const client::Volume& v) {
    return Tuple(v.name, v.path, static_cast<uint32_t>(v.state), v.shared, v.owner, v.size, v.used, v.snapshots,
                 v.grants, v.mounts);
  }
  static py::object From(const client::VolumePage& page) { return Tuple(page.volumes, page.next); }
  static py::object From(const client::LockMark& mark) { return Tuple(mark.lock, mark.token, mark.suspended); }
  static py::object From(const client::LockMarkPage& page) { return Tuple(page.marks, page.next); }
  static py::object From(const client::GatewayInfo& gateway) { return From(gateway.s3_url); }
  static py::object From(const client::Identity& who) { return Tuple(who.principal.name, who.mode, who.credentials); }
  static py::object From(const client::IssuedAccessKey& key) { return Tuple(key.info.id, key.secret); }
  static py::object From(const client::SequencerState& state) { return From(state.verdict == client::Verdict::kValid); }

  template <class T>
  static py::object From(const std::vector<T>& values) {
    py::list list;
    for (const T& value : values) list.append(From(value));
    return list;
  }
  template <class T>
  static py::object From(const std::optional<T>& value) {
    return value ? From(*value) : py::none();
  }
  // One result of a batch, whose error is a value.
  template <class T>
  static py::object From(const client::Result<T>& result) {
    return result ? From(*result) : From(result.error());
  }
  template <class T>
  static py::object From(std::unique_ptr<T> handle) {
    return py::cast(std::shared_ptr<T>(std::move(handle)));
  }

  // The result of a whole call, whose error is raised.
  template <class T>
  static py::object Return(client::Result<T> result) {
    if (!result) {
      PyErr_SetObject(failure_type, From(result.error()).ptr());
      throw py::error_already_set();
    }
    if constexpr (std::is_void_v<T>) {
      return py::none();
    } else {
      return From(std::move(*result));
    }
  }
  template <class T>
  static py::object Return(const T& value) {
    return From(value);
  }
};

template <class... Fields>
void Unpack(py::handle tuple, Fields&... fields) {
  const auto values = tuple.cast<py::tuple>();
  size_t index = 0;
  ((fields = values[index++].cast<Fields>()), ...);
}

}  // namespace picket::python

// Lets a function take the struct `Type` as a tuple of these members of `value`.
#define PICKET_FROM_TUPLE(Type, ...)                                 \
  template <>                                                        \
  struct pybind11::detail::type_caster<picket::client::Type> {       \
    PYBIND11_TYPE_CASTER(picket::client::Type, const_name("tuple")); \
    bool load(handle tuple, bool /*convert*/) {                      \
      picket::python::Unpack(tuple, __VA_ARGS__);                    \
      return true;                                                   \
    }                                                                \
  }

PICKET_FROM_TUPLE(Options, value.master, value.config_file, value.credentials, value.user, value.connect_timeout_ms,
                  value.operation_timeout_ms, value.encrypt, value.inherit_locks);
PICKET_FROM_TUPLE(Conditions, value.if_version);
PICKET_FROM_TUPLE(CreateOptions, value.overwrite, value.parents, value.replication, value.sync_on_close,
                  value.conditions.if_version, value.mode, value.keep_attributes, value.keep_mode,
                  value.publish_at_close);
PICKET_FROM_TUPLE(AppendOptions, value.create, value.made, value.sync_on_close, value.conditions.if_version);
PICKET_FROM_TUPLE(RemoveOptions, value.recursive, value.skip_trash, value.conditions.if_version);
PICKET_FROM_TUPLE(LockOptions, value.shared, value.wait_ms, value.writer_id, value.ttl_ms, value.lock_delay_ms,
                  value.token);
PICKET_FROM_TUPLE(WatchOptions, value.recursive, value.cursor, value.wait_ms);
PICKET_FROM_TUPLE(NewFile, value.path, value.bytes, value.options);
PICKET_FROM_TUPLE(Reflink, value.source, value.target, value.options);
PICKET_FROM_TUPLE(NameState, value.revision, value.directory, value.inode, value.version);
PICKET_FROM_TUPLE(FileRange, value.path, value.begin, value.end);
PICKET_FROM_TUPLE(FilePatch, value.offset, value.bytes);
PICKET_FROM_TUPLE(AccessKeyOptions, value.user, value.comment, value.lifetime_ms, value.sequencers);
