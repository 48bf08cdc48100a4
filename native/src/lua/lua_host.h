// One Lua interpreter and the memory that it shares with TypeScript. It is LuaJIT with the compiler off, so that count
// hooks always fire. Data crosses as RESP in two buffers: `wire` carries a call's arguments and finally the script's
// result, and `reply` carries TypeScript's answers.
//
// The interpreter runs on a fiber. It requests a service by suspending, and TypeScript resumes it with the answer. That
// is cheaper than calling into V8, and the frames of the two never share a stack.
//
// Invariants: (1) every operation runs protected; (2) functions that may raise own nothing that needs a destructor;
// (3) nothing on the fiber calls N-API.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include <lua.hpp>

#include "lua/fiber.h"
#include "lua/lua_control_block.h"
#include "lua/lua_intern_table.h"
#include "lua/lua_json.h"
#include "lua/lua_memory.h"
#include "lua/lua_watchdog.h"
#include "runtime/stopwatch.h"

namespace millrace {

// All buffers are TypeScript's, which keeps them alive.
struct LuaHost {
  lua_State* state = nullptr;
  Fiber fiber;
  ControlBlock* control = nullptr;
  // The Buffer that came with the last operation or answer, if one did.
  std::span<uint8_t> given;
  std::span<uint8_t> reply;
  // The Buffer with the arguments of the last run.
  std::span<uint8_t> input;

  // Bytes on their way to TypeScript.
  uint8_t* wire = nullptr;
  size_t wire_capacity = 0;
  size_t wire_used = 0;

  LuaMemory memory;
  Stopwatch stopwatch;

  int globals_ref = LUA_NOREF;
  // The globals without proxies, see lua_global_access.h.
  int plain_globals_ref = LUA_NOREF;
  // The closure of Perform, which lua_cpcall would create again for each run.
  int perform_ref = LUA_NOREF;
  // Scripts have getfenv, setfenv and newproxy.
  bool deprecated = false;
  // redis.REDIS_VERSION_NUM.
  int32_t version = 0;
  // Protocol of the replies inside the running script (redis.setresp), and of the client that waits for the result.
  int script_protocol = 2;
  int client_protocol = 2;
  // Functions are being declared: redis.register_function works and redis.call does not.
  bool loading_library = false;
  // The source named in an error whose own location is lost.
  const char* chunk_name = "";
  // The nesting of calls from C to Lua.
  int depth = 0;
  // State of math.random.
  uint64_t random = 0;
  // The settings of the global `cjson` table, which keeps the settings alive.
  JsonConfig* json = nullptr;
  Watchdog watchdog;
  // Set by SCRIPT KILL and the like: the script ends with this text whatever it catches.
  const char* killed = nullptr;
  // The script was killed so that it can be retried; see lua_shared_state.h.
  bool is_aborted = false;
  InternTable intern_table;
};

LuaHost* HostOf(lua_State* L);

// A new state with sandbox and libraries, or nullptr when there is no memory for it.
lua_State* OpenState(LuaHost* host);
void CloseState(LuaHost* host, lua_State* L);

// Takes the Buffer given as the wire.
void AdoptWire(LuaHost* host);
// These raise a Lua error when there is no room.
void GrowWire(lua_State* L, LuaHost* host, size_t needed);
inline void WireRoom(lua_State* L, LuaHost* host, size_t bytes) {
  if (host->wire_used + bytes > host->wire_capacity) GrowWire(L, host, host->wire_used + bytes);
}
void WireBytes(lua_State* L, LuaHost* host, std::string_view bytes);
// `type`, the decimal number, CR LF.
void WireHeader(lua_State* L, LuaHost* host, char type, int64_t value);
void WireBulk(lua_State* L, LuaHost* host, std::string_view bytes);

// Hands over to TypeScript; returns with its next operation or its answer on the control block.
inline void Suspend(LuaHost* host, Service service, size_t number) {
  host->control->message = service;
  host->control->number = static_cast<uint32_t>(number);
  host->control->memory_bytes = static_cast<uint32_t>(host->memory.UsedBytes());
  host->fiber.Leave();
}

// Whether TypeScript has answered. Finalizers that run while the interpreter is closed have nobody to ask.
inline bool Ask(LuaHost* host, Service service, size_t number) {
  if (!host->fiber.IsInside()) return false;
  Suspend(host, service, number);
  return host->control->message != kOpRefuse;
}

}  // namespace millrace
