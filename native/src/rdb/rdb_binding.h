// N-API bindings of the RDB routines. Their contracts are in src/native/rdb.ts.
#pragma once

#include <node_api.h>

namespace millrace {

// False when N-API refuses.
bool ExportRdb(napi_env env, napi_value exports);

}  // namespace millrace
