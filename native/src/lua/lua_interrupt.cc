#include "lua/lua_interrupt.h"

#include "lua/lua_host.h"
#include "lua/lua_redis_api.h"

namespace millrace {

void Interrupt(lua_State* L, lua_Debug*) {
  LuaHost* host = HostOf(L);
  if (host->killed == nullptr) {
    const uint32_t verdict = Ask(host, kServiceBusy, 0) ? host->control->number : kVerdictKill;
    if (verdict == kVerdictContinue) return host->watchdog.Disarm();
    Kill(L, verdict == kVerdictKill ? "Script killed by user with SCRIPT KILL..." : "FUNCTION LOAD timeout");
  }
  RaiseIfKilled(L);
}

void Kill(lua_State* L, const char* reason) {
  LuaHost* host = HostOf(L);
  host->killed = reason;
  host->watchdog.KeepArmed();
  RaiseIfKilled(L);
}

void RaiseIfKilled(lua_State* L) {
  const char* killed = HostOf(L)->killed;
  if (killed == nullptr) return;
  PushError(L, killed);
  lua_error(L);
}

}  // namespace millrace
