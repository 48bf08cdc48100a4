// The addon's entry point.

#include "binding.h"

namespace millrace {
namespace {

napi_value Init(napi_env env, napi_value exports) {
  for (Exporter* exporter : {ExportCodecs, ExportFileCache, ExportFiles, ExportJournal, ExportLibm, ExportLmdbPages,
                             ExportLua, ExportMemory, ExportRdb, ExportReactor, ExportRowFile, ExportSockets,
                             ExportThreads}) {
    if (!exporter(env, exports)) return nullptr;
  }
  return exports;
}

}  // namespace
}  // namespace millrace

NAPI_MODULE(NODE_GYP_MODULE_NAME, millrace::Init)
