// Assertions, in every build. They are only for what a defect of ours can break, never for what a client, a script or
// a corrupt file can cause.
#pragma once

#include <cstdio>
#include <cstdlib>

namespace millrace {

[[noreturn, gnu::cold, gnu::noinline]] inline void CheckFailed(const char* file, int line, const char* invariant) {
  std::fprintf(stderr, "millrace: invariant broken at %s:%d: %s\n", file, line, invariant);
  std::abort();
}

}  // namespace millrace

#define CHECK(condition, invariant) ((condition) ? void() : millrace::CheckFailed(__FILE__, __LINE__, invariant))
