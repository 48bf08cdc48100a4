// One Lua interpreter (LuaJIT with its compiler off, so that count hooks always fire) and the memory it shares with
// TypeScript. Everything that crosses goes through two buffers as RESP: `wire` holds the arguments of a call on their
// way out and a script's result at its end, the reply buffer what TypeScript answered.
//
// It runs on a stack of its own and asks for something by returning to TypeScript, which answers by calling it again:
// that costs less than a call from C++ into V8, and no frame of either ever lies on one of the other.
//
// Invariants: (1) every order runs protected; (2) functions that may raise own nothing that needs a destructor; (3)
// nothing on that stack calls N-API.
#pragma once

#include <cstddef>
#include <cstdint>

#include <lua.hpp>

#include "lua/fiber.h"
#include "lua/lua_atoms.h"
#include "lua/lua_board.h"
#include "lua/lua_memory.h"
#include "lua/lua_watchdog.h"
#include "runtime/stopwatch.h"

namespace millrace {

struct Bytes {
  uint8_t* data = nullptr;
  size_t length = 0;
};

// All buffers are TypeScript's, which keeps them alive.
struct LuaHost {
  lua_State* state = nullptr;
  Fiber fiber;
  Board* board = nullptr;
  // The Buffer that came with the last order or answer, if one did.
  Bytes given;
  Bytes reply;
  // What held the arguments of the last run.
  Bytes input;

  // Bytes on their way to TypeScript.
  uint8_t* wire = nullptr;
  size_t wire_capacity = 0;
  size_t wire_used = 0;

  LuaMemory memory;
  Stopwatch stopwatch;

  int globals_ref = LUA_NOREF;
  // The globals without proxies, see lua_reach.h.
  int plain_globals_ref = LUA_NOREF;
  // What lua_cpcall would make anew for each run.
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
  // Where an error is said to be when its own place is lost.
  const char* chunk_name = "";
  // Calls from C to Lua inside each other.
  int depth = 0;
  // State of math.random.
  uint64_t random = 0;
  Watchdog watchdog;
  // Set by SCRIPT KILL and the like: the script ends with this text whatever it catches.
  const char* killed = nullptr;
  Atoms atoms;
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
void WireBytes(lua_State* L, LuaHost* host, const void* bytes, size_t length);
// `type`, the decimal number, CR LF.
void WireHeader(lua_State* L, LuaHost* host, char type, int64_t value);
void WireBulk(lua_State* L, LuaHost* host, const char* bytes, size_t length);

// Hands over to TypeScript; returns with its next order or its answer on the board.
inline void Tell(LuaHost* host, Service service, size_t number) {
  host->board->message = service;
  host->board->number = static_cast<uint32_t>(number);
  host->board->memory_bytes = static_cast<uint32_t>(host->memory.UsedBytes());
  host->fiber.Leave();
}

// Whether TypeScript has answered. Finalizers that run while the interpreter is closed have nobody to ask.
inline bool Ask(LuaHost* host, Service service, size_t number) {
  if (!host->fiber.IsInside()) return false;
  Tell(host, service, number);
  return host->board->message != kOrderRefuse;
}

}  // namespace millrace
