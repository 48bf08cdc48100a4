// V8's own interface, for the two things that N-API does not offer. Only that of Node 20: later ones need C++20, and
// describe quick calls otherwise. With those the addon does without.
#pragma once

#include <v8-version.h>

#if V8_MAJOR_VERSION == 11 && V8_MINOR_VERSION == 3
#define MILLRACE_KNOWN_V8 1

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wunused-parameter"
#include <v8.h>
#pragma GCC diagnostic pop

#include <cstring>

namespace millrace {

// The addon may have been built for another Node than the one that loads it.
inline bool RunsInKnownV8() { return strncmp(v8::V8::GetVersion(), "11.3.", 5) == 0; }

}  // namespace millrace

#endif
