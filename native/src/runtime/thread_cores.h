// The cores that a thread may run on.
#pragma once

namespace millrace {

// Removes one core from the thread's affinity, if it has several. The core depends on the PID, so the threads of one
// process all leave the same one free. 0, or -errno.
int LeaveOneCore(int thread_id);

// Gives the thread short time slices, and keeps it from preempting another when it wakes up. 0, or -errno.
int UseBatchScheduling(int thread_id);

}  // namespace millrace
