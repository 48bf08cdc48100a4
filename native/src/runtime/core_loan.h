// A collection of garbage waits for V8's other threads, until each has come to a safe point or done its part. They are
// nicer and keep off one core (thread_cores.h), so the main thread would wait tens of milliseconds beside an idle core.
// While it sleeps in a collection, a watcher lends them that core (docs/decisions/0032). Linux and Node 20 only.
#pragma once

#include <vector>

namespace millrace {

// Called once, by the main thread. Whether it is so from now on.
bool LendCoreInCollections(const std::vector<int>& thread_ids);

}  // namespace millrace
