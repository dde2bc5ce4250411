// Finds the operation of a request. A parameter or header of S3 whose meaning would be ignored gets NotImplemented.
// Pure.
#pragma once

#include <string_view>

#include "client/gateway/s3/wire/request.h"
#include "common/env/task.h"

namespace picket::gateway::s3 {

struct Call;

enum class Scope : uint8_t { kService, kBucket, kObject };
enum class Body : uint8_t {
  kDocument,  // XML or nothing
  kPartList,  // XML, but the checksum headers describe the object
  kContent,   // which the operation reads itself
  kForm,      // likewise, after the fields with the signature
};

struct Operation {
  std::string_view name;
  Task<S3Status> (*run)(Call&);  // responds unless it fails
  std::string_view method;
  Scope scope;
  std::string_view subresource = {};  // the parameter that selects it
  std::string_view parameters = {};   // the others that it takes
  bool conditional = false;
  Body body = Body::kDocument;
  bool copies = false;
};

S3Result<const Operation*> Route(const Request& request);

}  // namespace picket::gateway::s3
