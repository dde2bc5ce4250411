// Reading Kubernetes' objects, in which any field may be missing. Pure.
#pragma once

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>

namespace picket::csi {

using Json = nlohmann::json;

// The value at a JSON pointer, or null.
inline const Json& At(const Json& object, const char* pointer) {
  static const Json kNull;
  const Json::json_pointer where(pointer);
  return object.contains(where) ? object.at(where) : kNull;
}

// Empty unless that is a string.
inline std::string TextAt(const Json& object, const char* pointer) {
  const Json& value = At(object, pointer);
  return value.is_string() ? value.get<std::string>() : "";
}

inline std::string NameOf(const Json& object) { return TextAt(object, "/metadata/name"); }

inline bool Holds(const Json& array, const Json& value) {
  return std::find(array.begin(), array.end(), value) != array.end();
}

template <class Predicate>
bool AnyOf(const Json& array, Predicate predicate) {
  return std::any_of(array.begin(), array.end(), predicate);
}

template <class Predicate>
bool AllOf(const Json& array, Predicate predicate) {
  return std::all_of(array.begin(), array.end(), predicate);
}

}  // namespace picket::csi
