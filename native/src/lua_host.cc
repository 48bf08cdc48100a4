#include "lua_host.h"

#include <charconv>
#include <cstring>

#include "door.h"
#include "lua_sandbox.h"

namespace millrace {
namespace {

// Counts what Lua holds. A script that wants more than it may have gets "not enough memory", the server goes on. Behind
// the count stands LuaJIT's own allocator, which is made for the many short-lived pieces that scripts are.
void* Allocate(void* user, void* block, size_t old_size, size_t new_size) {
  LuaHost* host = static_cast<LuaHost*>(user);
  if (block == nullptr) old_size = 0;
  if (new_size == 0) {
    host->allocate(host->allocate_user, block, old_size, 0);
    host->memory_used -= old_size;
    return nullptr;
  }
  if (host->limited && new_size > old_size && host->memory_used - old_size + new_size > host->memory_max) {
    host->refused = true;
    return nullptr;
  }
  void* moved = host->allocate(host->allocate_user, block, old_size, new_size);
  if (moved != nullptr) host->memory_used += new_size - old_size;
  return moved;
}

int OpenProtected(lua_State* L) {
  OpenSandbox(L);
  return 0;
}

napi_value ValueOf(napi_env env, napi_ref ref) {
  napi_value value = nullptr;
  napi_get_reference_value(env, ref, &value);
  return value;
}

// Calls TypeScript; the result is a handle of the caller's scope, or nullptr after an exception.
napi_value Callback(LuaHost* host, int32_t service, napi_value buffer) {
  napi_env env = host->env;
  napi_value callback = host->callback_now != nullptr ? host->callback_now : ValueOf(env, host->callback);
  // One number: each argument costs a call of N-API.
  napi_value args[2] = {Number(env, static_cast<int64_t>(host->wire_used) * kServices + service), buffer};
  napi_value result = nullptr;
  if (napi_call_function(env, callback, callback, buffer == nullptr ? 1 : 2, args, &result) == napi_ok) return result;
  bool pending = false;
  napi_is_exception_pending(env, &pending);
  if (pending) napi_get_and_clear_last_exception(env, &result);
  return nullptr;
}

bool Adopt(LuaHost* host, size_t capacity, size_t kept) {
  napi_env env = host->env;
  napi_handle_scope scope = nullptr;
  if (napi_open_handle_scope(env, &scope) != napi_ok) return false;
  void* data = nullptr;
  napi_value buffer = nullptr;
  napi_ref ref = nullptr;
  bool done = napi_create_buffer(env, capacity, &data, &buffer) == napi_ok &&
              napi_create_reference(env, buffer, 1, &ref) == napi_ok;
  if (!done) {
    bool pending = false;
    napi_value ignored = nullptr;
    napi_is_exception_pending(env, &pending);
    if (pending) napi_get_and_clear_last_exception(env, &ignored);
  } else {
    if (kept > 0) memcpy(data, host->wire, kept);
    if (host->wire_ref != nullptr) napi_delete_reference(env, host->wire_ref);
    host->wire_ref = ref;
    host->wire = static_cast<uint8_t*>(data);
    host->wire_capacity = capacity;
    done = Callback(host, kServiceAdopt, buffer) != nullptr;
  }
  napi_close_handle_scope(env, scope);
  return done;
}

// Writes `type` and `value`, with room behind them for `more` bytes and two line ends; returns where they end.
inline char* BeginLine(lua_State* L, LuaHost* host, char type, int64_t value, size_t more) {
  constexpr size_t kLineBytesMax = 32;
  if (!WireRoom(host, kLineBytesMax + more)) luaL_error(L, "not enough memory");
  char* out = reinterpret_cast<char*>(host->wire) + host->wire_used;
  *out = type;
  return std::to_chars(out + 1, out + kLineBytesMax, value).ptr;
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
  host->allocate = lua_getallocf(L, &host->allocate_user);
  host->memory_used = static_cast<size_t>(lua_gc(L, LUA_GCCOUNT, 0)) * 1024 +
                      static_cast<size_t>(lua_gc(L, LUA_GCCOUNTB, 0));
  lua_setallocf(L, Allocate, host);
  luaJIT_setmode(L, 0, LUAJIT_MODE_ENGINE | LUAJIT_MODE_OFF);
  if (lua_cpcall(L, OpenProtected, nullptr) == 0) return L;
  CloseState(host, L);
  return nullptr;
}

void CloseState(LuaHost* host, lua_State* L) {
  // LuaJIT gives back its allocator's memory only when it finds that allocator in place.
  lua_setallocf(L, host->allocate, host->allocate_user);
  lua_close(L);
}

bool WireRoom(LuaHost* host, size_t bytes) {
  const size_t needed = host->wire_used + bytes;
  if (needed <= host->wire_capacity) return true;
  size_t capacity = host->wire_capacity == 0 ? kWireBytes : host->wire_capacity;
  while (capacity < needed) capacity *= 2;
  return Adopt(host, capacity, host->wire_used);
}

void WireShrink(LuaHost* host) {
  if (host->wire_capacity > kWireBytesKept) Adopt(host, kWireBytes, 0);
}

void WireBytes(lua_State* L, LuaHost* host, const void* bytes, size_t length) {
  if (!WireRoom(host, length)) luaL_error(L, "not enough memory");
  memcpy(host->wire + host->wire_used, bytes, length);
  host->wire_used += length;
}

void WireHeader(lua_State* L, LuaHost* host, char type, int64_t value) {
  EndLine(host, BeginLine(L, host, type, value, 0));
}

void WireBulk(lua_State* L, LuaHost* host, const char* bytes, size_t length) {
  char* out = EndLine(host, BeginLine(L, host, '$', static_cast<int64_t>(length), length));
  memcpy(out, bytes, length);
  EndLine(host, out + length);
}

bool Invoke(LuaHost* host, int32_t service, const uint8_t** reply, size_t* length) {
  napi_env env = host->env;
  napi_handle_scope scope = nullptr;
  if (host->unscoped_calls > 0 && host->callback_now == nullptr) host->callback_now = ValueOf(env, host->callback);
  if (host->unscoped_calls > 0) host->unscoped_calls--;
  else if (napi_open_handle_scope(env, &scope) != napi_ok) return false;
  bool done = false;
  napi_value result = Callback(host, service, nullptr);
  if (result != nullptr) {
    int32_t used = 0;
    if (napi_get_value_int32(env, result, &used) == napi_ok) {
      *reply = host->reply;
      *length = static_cast<size_t>(used);
      done = true;
    } else {
      // A reply that did not fit is a Buffer of its own, which TypeScript keeps until the next call.
      void* data = nullptr;
      done = napi_get_buffer_info(env, result, &data, length) == napi_ok;
      *reply = static_cast<const uint8_t*>(data);
      // Its handle keeps it until the scope ends.
      host->unscoped_calls = 0;
    }
  }
  if (scope != nullptr) napi_close_handle_scope(env, scope);
  return done;
}

int32_t InvokePlain(LuaHost* host, int32_t service) {
  napi_env env = host->env;
  napi_handle_scope scope = nullptr;
  if (napi_open_handle_scope(env, &scope) != napi_ok) return -1;
  int32_t answer = -1;
  napi_value result = Callback(host, service, nullptr);
  if (result != nullptr) napi_get_value_int32(env, result, &answer);
  napi_close_handle_scope(env, scope);
  return answer;
}

}  // namespace millrace
