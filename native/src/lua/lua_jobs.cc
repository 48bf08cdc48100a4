#include "lua/lua_jobs.h"

#include <algorithm>
#include <cstring>

#include "argument_reader.h"
#include "check.h"
#include "lua/lua_global_access.h"
#include "lua/lua_redis_api.h"
#include "lua/lua_resp.h"
#include "lua/lua_sandbox.h"
#include "lua/lua_shared_state.h"
#include "lua/lua_stack.h"

namespace millrace {
namespace {

// Of Perform: lua_setfield would look these names up anew for each run.
constexpr int kKeysName = lua_upvalueindex(1);
constexpr int kArgvName = lua_upvalueindex(2);
constexpr int kHandler = lua_upvalueindex(3);
constexpr int kPlainGlobals = lua_upvalueindex(4);
constexpr int kErrName = lua_upvalueindex(5);

// When a collection gives back less, no other follows.
constexpr size_t kShrunkBytesMin = 512;

// Pushes a table with `count` of the arguments that follow.
void PushArguments(lua_State* L, ArgumentReader* reader, int64_t count) {
  lua_createtable(L, static_cast<int>(count), 0);
  std::string_view argument;
  for (int64_t i = 1; i <= count && reader->Next(&argument); i++) {
    PushValue(L, argument);
    lua_rawseti(L, -2, static_cast<int>(i));
  }
}

bool IsErrorTable(lua_State* L) {
  if (!lua_istable(L, -1)) return false;
  lua_pushvalue(L, kErrName);
  lua_rawget(L, -2);
  const bool error = lua_type(L, -1) == LUA_TSTRING;
  lua_pop(L, 1);
  return error;
}

// On the wire: the text, the place, and how it came about: 'r' returned or 'e' raised, in capitals when the error was
// counted already; a line each.
void WireFailure(lua_State* L, LuaHost* host, bool returned) {
  host->wire_used = 0;
  const bool table = lua_istable(L, -1);
  if (table) lua_getfield(L, -1, "err");
  else WireBytes(L, host, "ERR ");
  const char* text = lua_tostring(L, -1);
  WireBytes(L, host, text == nullptr ? "ERR unknown error" : text);
  WireBytes(L, host, "\n");
  if (!table) return WireBytes(L, host, "\ne");
  lua_getfield(L, -2, "source");
  lua_getfield(L, -3, "line");
  const char* source = lua_tostring(L, -2);
  if (source != nullptr && lua_isnumber(L, -1) != 0) {
    WireBytes(L, host, lua_pushfstring(L, "%s:%d", source, static_cast<int>(lua_tointeger(L, -1))));
    lua_pop(L, 1);
  }
  lua_getfield(L, -4, "ignore_error_stats_update");
  const bool counted = lua_toboolean(L, -1) != 0;
  if (returned) WireBytes(L, host, counted ? "\nR" : "\nr");
  else WireBytes(L, host, counted ? "\nE" : "\ne");
}

// Calls the function at index 2 with what lies above it; the handler lies at 1. True when it returned a value.
bool CallScript(lua_State* L, LuaHost* host) {
  const int status = lua_pcall(L, lua_gettop(L) - 2, 1, 1);
  host->memory.limited = false;
  host->wire_used = 0;
  // Until the operation is done: a finalizer that calls a command would write over what it has put on the wire.
  if (host->deprecated) lua_gc(L, LUA_GCSTOP, 0);
  return status == 0;
}

// Sets KEYS and ARGV of the table on the top, which it takes.
void SetArguments(lua_State* L, ArgumentReader* reader, int64_t keys, int64_t others) {
  lua_pushvalue(L, kKeysName);
  PushArguments(L, reader, keys);
  lua_rawset(L, -3);
  lua_pushvalue(L, kArgvName);
  PushArguments(L, reader, others);
  lua_rawset(L, -3);
  lua_settop(L, 2);
}

// Functions read the guarded globals too, and must not find what another client gave to a script.
void ForgetArguments(lua_State* L, LuaHost* host) {
  lua_rawgeti(L, LUA_REGISTRYINDEX, host->globals_ref);
  for (const int name : {kKeysName, kArgvName}) {
    lua_pushvalue(L, name);
    lua_pushnil(L);
    lua_rawset(L, -3);
  }
  lua_pop(L, 1);
}

// Pushes the environment of the function at 2, and says whether that is the plain globals.
bool IsPlain(lua_State* L) {
  lua_getfenv(L, 2);
  return lua_rawequal(L, -1, kPlainGlobals) != 0;
}

bool Run(lua_State* L, LuaHost* host) {
  const ControlBlock& control = *host->control;
  if (control.to < control.from || control.to > host->input.size()) luaL_error(L, "no request");
  host->client_protocol = (control.flags & kFlagResp3) != 0 ? 3 : 2;
  host->script_protocol = 2;
  ArgumentReader reader(host->input.data() + control.from, control.to - control.from);
  const int64_t keys = control.keys;
  const int64_t others = std::max<int64_t>(reader.Count() - control.skip - keys, 0);
  std::string_view argument;
  for (uint32_t i = 0; i < control.skip && reader.Next(&argument);) i++;
  bool is_guarded = false;
  if ((control.flags & kFlagLibrary) != 0) {
    PushArguments(L, &reader, keys);
    PushArguments(L, &reader, others);
  } else {
    is_guarded = !IsPlain(L);
    if (is_guarded) lua_rawgeti(L, LUA_REGISTRYINDEX, host->globals_ref);
    SetArguments(L, &reader, keys, others);
  }
  const bool returned = CallScript(L, host);
  if (is_guarded) ForgetArguments(L, host);
  if (returned && !IsErrorTable(L)) {
    WireResult(L, host);
    return true;
  }
  WireFailure(L, host, returned);
  return false;
}

bool Compile(lua_State* L, LuaHost* host) {
  const char* source = reinterpret_cast<const char*>(host->given.data());
  if (CompileText(L, {source == nullptr ? "" : source, host->given.size()}, host->chunk_name) != 0) {
    WireBytes(L, host, TextAt(L, -1));
    return false;
  }
  if (NeedsNoProxies(L)) {
    lua_pushvalue(L, kPlainGlobals);
    lua_setfenv(L, -2);
  }
  host->control->reference = static_cast<uint32_t>(luaL_ref(L, LUA_REGISTRYINDEX));
  return true;
}

// Runs a library's code, which registers functions.
bool Load(lua_State* L, LuaHost* host) {
  const int reference = static_cast<int>(host->control->reference);
  const bool is_plain = IsPlain(L);
  lua_settop(L, 2);
  PushLibraryEnvironment(L);
  lua_setfenv(L, 2);
  host->loading_library = true;
  if (!CallScript(L, host)) {
    WireFailure(L, host, false);
    return false;
  }
  lua_rawgeti(L, LUA_REGISTRYINDEX, reference);
  lua_getfenv(L, -1);
  ShowGlobals(L, lua_gettop(L));
  if (is_plain) CopyGlobals(L);
  return true;
}

// Carries out the operation on the control block; returns whether that went well.
int Perform(lua_State* L) {
  LuaHost* host = HostOf(L);
  // This closure is in the registry beside the scripts, so a wrong reference could call it recursively.
  if (host->memory.limited) return 0;
  const uint32_t operation = host->control->message;
  host->memory.limited = true;
  lua_pushvalue(L, kHandler);
  if (operation != kOpCompile) lua_rawgeti(L, LUA_REGISTRYINDEX, static_cast<int>(host->control->reference));
  lua_pushboolean(L, operation == kOpRun ? Run(L, host) : operation == kOpLoad ? Load(L, host) : Compile(L, host));
  return 1;
}

int Collect(lua_State* L) {
  HostOf(L)->intern_table.Reset(L);
  // A collection only halves the table of strings, the stack and the buffer that a large script has left.
  const LuaMemory& memory = HostOf(L)->memory;
  for (size_t before = SIZE_MAX; memory.UsedBytes() + kShrunkBytesMin < before;) {
    before = memory.UsedBytes();
    lua_gc(L, LUA_GCCOLLECT, 0);
  }
  HostOf(L)->memory.Trim();
  return 0;
}

int Drop(lua_State* L) {
  luaL_unref(L, LUA_REGISTRYINDEX, static_cast<int>(HostOf(L)->control->reference));
  return 0;
}

int Inspect(lua_State* L) {
  LuaHost* host = HostOf(L);
  lua_rawgeti(L, LUA_REGISTRYINDEX, static_cast<int>(host->control->reference));
  *static_cast<bool*>(lua_touserdata(L, 1)) = IsStateless(L);
  return 0;
}

void CallQuietly(lua_State* L, lua_CFunction function, void* argument = nullptr) {
  lua_cpcall(L, function, argument);
  lua_settop(L, 0);
}

// An error outside the script's own pcall is reported on the wire too.
bool PerformProtected(LuaHost* host) {
  lua_State* L = host->state;
  host->chunk_name = (host->control->flags & kFlagLibrary) != 0 ? "@user_function" : "@user_script";
  host->killed = nullptr;
  host->is_aborted = false;
  host->depth = 1;
  const SharedState before(host);
  host->watchdog.SetThreshold(host->control->threshold_ms);
  host->watchdog.Begin();
  lua_rawgeti(L, LUA_REGISTRYINDEX, host->perform_ref);
  const int status = lua_pcall(L, 0, 1, 0);
  host->watchdog.End();
  if (host->is_aborted) before.Restore(host);
  if (host->deprecated) lua_gc(L, LUA_GCRESTART, 0);
  host->memory.limited = host->loading_library = false;
  const bool is_done = status == 0 && lua_toboolean(L, -1) != 0;
  lua_settop(L, 0);
  // The next one would find no memory either: LuaJIT does not collect because of a refusal.
  if (host->memory.refused) CallQuietly(L, Collect);
  host->memory.refused = false;
  if (status != 0) {
    constexpr char kText[] = "ERR not enough memory\n\ne";
    CHECK(host->wire_capacity >= sizeof(kText), "the first operation brings a wire");
    memcpy(host->wire, kText, sizeof(kText) - 1);
    host->wire_used = sizeof(kText) - 1;
  }
  return is_done;
}

}  // namespace

int PrepareJobs(lua_State* L) {
  LuaHost* host = HostOf(L);
  lua_pushliteral(L, "KEYS");
  lua_pushliteral(L, "ARGV");
  lua_pushcfunction(L, ErrorHandler);
  lua_rawgeti(L, LUA_REGISTRYINDEX, host->plain_globals_ref);
  lua_pushliteral(L, "err");
  lua_pushcclosure(L, Perform, 5);
  host->perform_ref = luaL_ref(L, LUA_REGISTRYINDEX);
  return 0;
}

void DoJobs(void* user) {
  LuaHost* host = static_cast<LuaHost*>(user);
  for (;;) {
    const uint32_t operation = host->control->message;
    bool is_done = operation != kOpInspect;
    host->wire_used = 0;
    if (operation == kOpRun && host->given.data() != nullptr) host->input = host->given;
    if (operation == kOpWire) AdoptWire(host);
    else if (operation == kOpDrop) CallQuietly(host->state, Drop);
    else if (operation == kOpCollect) CallQuietly(host->state, Collect);
    else if (operation == kOpInspect) CallQuietly(host->state, Inspect, &is_done);
    else is_done = PerformProtected(host);
    Suspend(host, is_done ? kServiceDone : kServiceFailed, host->wire_used);
  }
}

}  // namespace millrace
