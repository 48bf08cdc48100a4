// The scheduling policy of the reader threads.
#pragma once

namespace millrace {

// Gives the thread short time slices, and keeps it from preempting another when it wakes up. 0, or -errno.
int UseBatchScheduling(int thread_id);

}  // namespace millrace
