// Exclusive lock on a file, held by its descriptor: the kernel lets go of it when the process ends, however it ends.
#pragma once

namespace millrace {

// 0, or -errno; -EWOULDBLOCK when another descriptor (of this process or another) holds it.
int LockFile(int fd);

// Takes the lock by which LMDB knows that nobody else uses lock.mdb, until `fd` is closed. 0, or -errno.
int LockReaderTable(int fd);

}  // namespace millrace
