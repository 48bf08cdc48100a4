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
  host->given = count == 1 ? Arguments<1>(env, info).Buffer(0) : Bytes{};
  host->fiber.Enter();
  return nullptr;
}

// luaOpen(control, reply, memoryBytesMax, deprecated, version): its resume(), or undefined when there is no memory. The
// first operation must be kOpWire.
napi_value Open(napi_env env, napi_callback_info info) {
  Arguments<5> args(env, info);
  const Bytes control = args.Buffer(0);
  LuaHost* host = control.length == sizeof(ControlBlock) ? new (std::nothrow) LuaHost() : nullptr;
  if (host == nullptr) return nullptr;
  host->control = reinterpret_cast<ControlBlock*>(control.data);
  host->reply = args.Buffer(1);
  host->memory.bytes_max = args.Size(2);
  napi_get_value_bool(env, args.Value(3), &host->deprecated);
  host->version = args.Int(4);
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

// luaStopWatchdog(resume): ends the watchdog's thread and releases its signal without waiting for the finalizer
napi_value StopWatchdog(napi_env env, napi_callback_info info) {
  void* host = nullptr;
  napi_unwrap(env, Arguments<1>(env, info).Value(0), &host);
  if (host != nullptr) static_cast<LuaHost*>(host)->watchdog.Stop();
  return nullptr;
}

}  // namespace

bool ExportLua(napi_env env, napi_value exports) {
  return Export(env, exports, {{"luaOpen", Open}, {"luaStopWatchdog", StopWatchdog}});
}

}  // namespace millrace
