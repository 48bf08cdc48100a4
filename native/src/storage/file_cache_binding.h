// What keeps bulk reads and writes out of the kernel's cache. src/native/file-cache.ts describes the functions.
#pragma once

#include <node_api.h>

namespace millrace {

// Exports startSweeper, stopSweeper, dropFromCache and bytesToAlignment.
bool ExportFileCache(napi_env env, napi_value exports);

}  // namespace millrace
