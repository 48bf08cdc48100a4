// The cores that a thread may run on.
#pragma once

namespace millrace {

// Takes one core from a thread that has several: the same for all threads of this process that have the same cores, and
// mostly another in another process. 0, or -errno.
int LeaveOneCore(int thread_id);

// When the thread wakes up, it no longer takes the core from one that runs; and its turns are short. 0, or -errno.
int WaitForTurn(int thread_id);

}  // namespace millrace
