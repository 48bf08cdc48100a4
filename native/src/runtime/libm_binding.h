// The C library's trigonometric functions. V8 has its own, which round differently.
#pragma once

#include <node_api.h>

namespace millrace {

// Exports sin, cos, asin and atan2. An argument that is not a number counts as NaN.
bool ExportLibm(napi_env env, napi_value exports);

}  // namespace millrace
