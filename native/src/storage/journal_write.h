// Writes all journal records of an event-loop iteration with one pwrite. The layout is in docs/format/journal.md.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// Fills in the checksum of each record in `bytes[0, length)` and writes them at `offset`. Returns `length` or -errno.
// After an error, any part of the bytes may be in the file. Unless they are whole records, nothing is written and the
// result is -EINVAL.
int64_t WriteRecords(int fd, uint8_t* bytes, size_t length, int64_t offset);

// Preallocates [offset, offset + length), which reads as zeros, and extends the file to cover it. 0, or -errno.
int64_t ReserveRoom(int fd, int64_t offset, int64_t length);

// Starts writing the file's dirty pages to the device, on a new thread. Takes over the descriptor.
void BeginWriteBack(int fd);

}  // namespace millrace
