// Exports RowFile and its ReadPool to src/native/row-file.ts.
#pragma once

#include <node_api.h>

namespace millrace {

bool ExportRowFile(napi_env env, napi_value exports);

}  // namespace millrace
