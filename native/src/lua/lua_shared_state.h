// Saves the interpreter state that a script can change for later scripts, so that a run that is aborted for a cold read
// can restore the state. The sandbox protects all other state, and a function that keeps state of its own is never
// aborted.
#pragma once

#include <cstdint>

#include "lua/lua_host.h"
#include "lua/lua_json.h"

namespace millrace {

class SharedState {
 public:
  explicit SharedState(const LuaHost* host)
      : random_(host->random),
        json_(*host->json),
        gc_pause_(GcSetting(host->state, LUA_GCSETPAUSE)),
        gc_step_(GcSetting(host->state, LUA_GCSETSTEPMUL)),
        gc_runs_(lua_gc(host->state, LUA_GCISRUNNING, 0)) {}

  void Restore(LuaHost* host) const {
    lua_State* L = host->state;
    host->random = random_;
    *host->json = json_;
    lua_gc(L, LUA_GCSETPAUSE, gc_pause_);
    lua_gc(L, LUA_GCSETSTEPMUL, gc_step_);
    if (lua_gc(L, LUA_GCISRUNNING, 0) != gc_runs_) lua_gc(L, gc_runs_ != 0 ? LUA_GCRESTART : LUA_GCSTOP, 0);
  }

 private:
  // Lua has no getter for a collector setting, but the setter returns the previous value.
  static int GcSetting(lua_State* L, int option) {
    const int value = lua_gc(L, option, 0);
    lua_gc(L, option, value);
    return value;
  }

  const uint64_t random_;
  const JsonConfig json_;
  const int gc_pause_;
  const int gc_step_;
  const int gc_runs_;
};

}  // namespace millrace
