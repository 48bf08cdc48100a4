// The addon's entry point.

#include "binding.h"

NAPI_MODULE_INIT() {
  for (const auto& [name, callback] : millrace::Exports::all) {
    napi_value function = nullptr;
    if (napi_create_function(env, name, NAPI_AUTO_LENGTH, callback, nullptr, &function) != napi_ok) return nullptr;
    if (napi_set_named_property(env, exports, name, function) != napi_ok) return nullptr;
  }
  return exports;
}
