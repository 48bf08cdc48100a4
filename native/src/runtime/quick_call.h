// A function that V8's compiled code calls as C would, without the frames, scopes and checks of N-API: a script passes
// its door once for each command (docs/decisions/0032).
#pragma once

#include <node_api.h>

namespace millrace {

// Must not call N-API or V8.
using QuickFunction = void (*)(double argument);

// The JavaScript function of one number that calls `function`. Only one function can be had, for all time. Nullptr
// unless this is the V8 of Node 20, whose description of such functions is known here.
napi_value MakeQuickCall(QuickFunction function);

}  // namespace millrace
