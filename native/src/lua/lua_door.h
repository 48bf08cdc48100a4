// The N-API function by which src/native/lua.ts opens an interpreter.
#pragma once

#include <node_api.h>

namespace millrace {

// Adds it to the addon's exports; false when N-API refuses.
bool ExportLua(napi_env env, napi_value exports);

}  // namespace millrace
