// Keeps lmdb from overflowing the buffer in which it describes a failed page write, from leaking data.mdb to child
// processes, and from confusing processes of different PID namespaces.
#pragma once

namespace millrace {

// lmdb 3.5 formats up to 135 bytes into malloc(100) in mdb_page_flush. This points the sprintf import of every loaded
// lmdb binary, prebuilt or compiled locally, at a version that truncates that one message. No other library is
// affected. Its open import gains O_CLOEXEC the same way: setting the flag later would race with a spawn on another
// thread. Its getpid import yields a random number per process: a reader locks the byte of lock.mdb at that offset, and
// two containers both have a PID 1. Idempotent; returns the number of imports that are redirected.
int BoundLmdbErrors();

}  // namespace millrace
