#include "lua/lua_host.h"

#include <charconv>
#include <cstring>

#include "check.h"
#include "lua/lua_global_access.h"
#include "lua/lua_sandbox.h"

namespace millrace {
namespace {

// Below LuaJIT's 200, so that small scripts hold about 100 KiB with their garbage, as they do in Redis.
constexpr int kPausePercent = 175;

// Its user is the host, so that HostOf() finds it.
void* Allocate(void* user, void* block, size_t old_bytes, size_t new_bytes) {
  return static_cast<LuaHost*>(user)->memory.Resize(block, old_bytes, new_bytes);
}

int OpenProtected(lua_State* L) {
  OpenAccessAnalysis(L);
  // This comes second, because opening the jit library turns the compiler on.
  luaJIT_setmode(L, 0, LUAJIT_MODE_ENGINE | LUAJIT_MODE_OFF);
  OpenSandbox(L);
  MakePlainGlobals(L);
  HostOf(L)->intern_table.Reset(L);
  lua_gc(L, LUA_GCSETPAUSE, kPausePercent);
  return 0;
}

constexpr size_t kLineBytesMax = 32;

[[gnu::noinline]] char* PutLong(char* out, int64_t value) { return std::to_chars(out, out + kLineBytesMax, value).ptr; }

// Writes `type` and `value`, with room behind them for `more` bytes and two line ends; returns where they end.
inline char* BeginLine(lua_State* L, LuaHost* host, char type, int64_t value, size_t more) {
  WireRoom(L, host, kLineBytesMax + more);
  char* out = reinterpret_cast<char*>(host->wire) + host->wire_used;
  *out = type;
  if (value >= 0 && value < 10) {
    out[1] = static_cast<char>('0' + value);
    return out + 2;
  }
  return PutLong(out + 1, value);
}

inline char* EndLine(LuaHost* host, char* out) {
  *out++ = '\r';
  *out++ = '\n';
  host->wire_used = static_cast<size_t>(out - reinterpret_cast<char*>(host->wire));
  return out;
}

}  // namespace

LuaHost* HostOf(lua_State* L) {
  void* user = nullptr;
  lua_getallocf(L, &user);
  return static_cast<LuaHost*>(user);
}

lua_State* OpenState(LuaHost* host) {
  lua_State* L = luaL_newstate();
  if (L == nullptr) return nullptr;
  host->memory.Attach(L, Allocate, host);
  if (lua_cpcall(L, OpenProtected, nullptr) == 0) return L;
  CloseState(host, L);
  return nullptr;
}

void CloseState(LuaHost* host, lua_State* L) {
  // Finalizers find the host through the allocator: where there may be some it stays, and its arena is not given back.
  if (!host->deprecated) host->memory.Detach(L);
  lua_close(L);
}

void AdoptWire(LuaHost* host) {
  host->wire = host->given.data();
  host->wire_capacity = host->given.size();
}

[[gnu::noinline]] void GrowWire(lua_State* L, LuaHost* host, size_t needed) {
  if (needed > UINT32_MAX || !Ask(host, kServiceGrowWire, needed)) luaL_error(L, "not enough memory");
  AdoptWire(host);
  CHECK(host->wire_capacity >= needed, "a grown wire has the size that was asked for");
}

void WireBytes(lua_State* L, LuaHost* host, std::string_view bytes) {
  WireRoom(L, host, bytes.size());
  memcpy(host->wire + host->wire_used, bytes.data(), bytes.size());
  host->wire_used += bytes.size();
}

void WireHeader(lua_State* L, LuaHost* host, char type, int64_t value) {
  EndLine(host, BeginLine(L, host, type, value, 0));
}

void WireBulk(lua_State* L, LuaHost* host, std::string_view bytes) {
  char* out = EndLine(host, BeginLine(L, host, '$', std::ssize(bytes), bytes.size()));
  memcpy(out, bytes.data(), bytes.size());
  EndLine(host, out + bytes.size());
}

}  // namespace millrace
