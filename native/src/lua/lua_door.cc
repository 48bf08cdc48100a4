#include "lua/lua_door.h"

#include <new>

#include "door.h"
#include "lua/lua_host.h"
#include "lua/lua_interrupt.h"
#include "lua/lua_jobs.h"

namespace millrace {
namespace {

// For 200 calls from C inside each other and a value of 8,000 tables inside each other, on a debug build too. Only what
// was touched is memory.
constexpr size_t kStackBytes = 16 * 1024 * 1024;

Bytes BytesOf(napi_env env, napi_value value) {
  void* data = nullptr;
  size_t length = 0;
  if (napi_get_buffer_info(env, value, &data, &length) != napi_ok) return {};
  return {static_cast<uint8_t*>(data), length};
}

void Close(napi_env, void* data, void*) {
  LuaHost* host = static_cast<LuaHost*>(data);
  host->watchdog.Stop();
  // Finalizers may still call the API, and TypeScript's memory has gone.
  Board nobody = {};
  host->board = &nobody;
  host->wire_capacity = 0;
  if (host->state != nullptr) CloseState(host, host->state);
  delete host;
}

// door(buffer?): lets the interpreter go on, with what stands on the board, until it has written something there itself
napi_value Door(napi_env env, napi_callback_info info) {
  size_t count = 0;
  napi_value buffer = nullptr;
  void* data = nullptr;
  // Counted first: few calls bring a buffer, and N-API would make an `undefined` for the others.
  if (napi_get_cb_info(env, info, &count, nullptr, nullptr, &data) != napi_ok) return nullptr;
  LuaHost* host = static_cast<LuaHost*>(data);
  const bool is_given = count == 1 && napi_get_cb_info(env, info, &count, &buffer, nullptr, nullptr) == napi_ok;
  host->given = is_given ? BytesOf(env, buffer) : Bytes{};
  host->fiber.Enter();
  return nullptr;
}

// luaOpen(board, reply, memoryBytesMax, deprecated, version): its door, or undefined when there is no memory. The first
// order must bring a wire.
napi_value Open(napi_env env, napi_callback_info info) {
  size_t count = 5;
  napi_value args[5] = {};
  int64_t memory_max = 0;
  if (napi_get_cb_info(env, info, &count, args, nullptr, nullptr) != napi_ok) return nullptr;
  const Bytes board = BytesOf(env, args[0]);
  LuaHost* host = board.length == sizeof(Board) ? new (std::nothrow) LuaHost() : nullptr;
  if (host == nullptr) return nullptr;
  host->board = reinterpret_cast<Board*>(board.data);
  host->reply = BytesOf(env, args[1]);
  napi_get_value_int64(env, args[2], &memory_max);
  host->memory.bytes_max = static_cast<size_t>(memory_max);
  napi_get_value_bool(env, args[3], &host->deprecated);
  napi_get_value_int32(env, args[4], &host->version);
  host->state = OpenState(host);
  napi_value door = nullptr;
  if (host->state == nullptr || lua_cpcall(host->state, PrepareJobs, nullptr) != 0 ||
      !host->fiber.Open(kStackBytes, DoJobs, host) ||
      napi_create_function(env, "luaDoor", NAPI_AUTO_LENGTH, Door, host, &door) != napi_ok ||
      napi_wrap(env, door, host, Close, nullptr, nullptr) != napi_ok) {
    Close(env, host, nullptr);
    return nullptr;
  }
  host->watchdog.Start(host->state, Interrupt);
  return door;
}

// luaStopWatchdog(door): ends the watchdog's thread and releases its signal without waiting for the finalizer
napi_value StopWatchdog(napi_env env, napi_callback_info info) {
  size_t count = 1;
  napi_value door = nullptr;
  void* host = nullptr;
  if (napi_get_cb_info(env, info, &count, &door, nullptr, nullptr) != napi_ok) return nullptr;
  if (napi_unwrap(env, door, &host) == napi_ok) static_cast<LuaHost*>(host)->watchdog.Stop();
  return nullptr;
}

}  // namespace

bool ExportLua(napi_env env, napi_value exports) {
  return Export(env, exports, "luaOpen", Open) && Export(env, exports, "luaStopWatchdog", StopWatchdog);
}

}  // namespace millrace
