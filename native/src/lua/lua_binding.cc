// Bindings of the Lua interpreter, for src/native/lua.ts.

#include <new>

#include "binding.h"
#include "lua/lua_host.h"
#include "lua/lua_interrupt.h"
#include "lua/lua_jobs.h"

namespace millrace {
namespace {

// Enough for 200 nested calls from C and 8,000 nested tables, in a debug build too. Untouched pages take no memory.
constexpr size_t kStackBytes = 16 * 1024 * 1024;

void Close(napi_env, void* data, void*) {
  LuaHost* host = static_cast<LuaHost*>(data);
  host->watchdog.Stop();
  // Finalizers may still call the API, and TypeScript's memory has gone.
  ControlBlock detached = {};
  host->control = &detached;
  host->wire_capacity = 0;
  if (host->state != nullptr) CloseState(host, host->state);
  delete host;
}

// resume(buffer?): runs the interpreter with the message in the control block, until it has written its own there
napi_value Resume(napi_env env, napi_callback_info info) {
  size_t count = 0;
  void* data = nullptr;
  // Counted first: few calls bring a buffer, and N-API would make an `undefined` for the others.
  if (napi_get_cb_info(env, info, &count, nullptr, nullptr, &data) != napi_ok) return nullptr;
  LuaHost* host = static_cast<LuaHost*>(data);
  host->given = {};
  if (count == 1) Arguments<1>(env, info).Read(host->given);
  host->fiber.Enter();
  return nullptr;
}

// Returns the interpreter's resume(), or undefined when there is no memory. The first operation must be kOpWire.
napi_value Open(napi_env env, Bytes control, Bytes reply, size_t memory_bytes_max, napi_value deprecated, int version) {
  LuaHost* host = control.size() == sizeof(ControlBlock) ? new (std::nothrow) LuaHost() : nullptr;
  if (host == nullptr) return nullptr;
  host->control = reinterpret_cast<ControlBlock*>(control.data());
  host->reply = reply;
  host->memory.bytes_max = memory_bytes_max;
  napi_get_value_bool(env, deprecated, &host->deprecated);
  host->version = version;
  host->state = OpenState(host);
  napi_value resume = nullptr;
  if (host->state == nullptr || lua_cpcall(host->state, PrepareJobs, nullptr) != 0 ||
      !host->fiber.Open(kStackBytes, DoJobs, host) ||
      napi_create_function(env, "luaResume", NAPI_AUTO_LENGTH, Resume, host, &resume) != napi_ok ||
      napi_wrap(env, resume, host, Close, nullptr, nullptr) != napi_ok) {
    Close(env, host, nullptr);
    return nullptr;
  }
  host->watchdog.Start(host->state, Interrupt);
  return resume;
}

// Ends the watchdog's thread and releases its signal without waiting for the finalizer.
void StopWatchdog(napi_env env, napi_value resume) {
  void* host = nullptr;
  if (napi_unwrap(env, resume, &host) == napi_ok) static_cast<LuaHost*>(host)->watchdog.Stop();
}

const Exports kExports = {{"luaOpen", Bind<Open, Undefined>}, {"luaStopWatchdog", Bind<StopWatchdog>}};

}  // namespace
}  // namespace millrace
