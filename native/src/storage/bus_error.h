// Handles SIGBUS, which a process gets when it touches a mapped page that cannot be read: the device has failed, or the
// file was truncated. In a guarded file, zeros replace the page, and its reader detects them as corruption. Anywhere
// else, the process exits with a message.
//
// Invariants: (1) the count of faults rises before anybody can see zeros; (2) RestorePages() knows every page of zeros,
// or the process ends; (3) a fault of the writing thread is always fatal, because it might store the zeros.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace millrace {

// A fatal fault then writes `message`, up to 4 KiB of it, to standard error and exits with status 1. 0, or -errno.
// A fault in LMDB's lock.mdb writes the other message.
int InstallBusErrorHandler(std::string_view message, std::string_view reader_table_message);

// Guards a file that is already mapped, except its first two pages. One file is guarded at a time. 0, or -errno.
int GuardMapped(const char* path);

// Call it before the file is unmapped.
void UnguardMapped();

// The number of pages replaced since the process started.
int64_t ReadFaults();

// Maps the file again where its pages were replaced, so that the next access retries the device. Returns their number.
int64_t RestorePages();

// Makes the faults of the calling thread fatal in a guarded file too. It applies to one thread at a time.
void MakeBusErrorFatal();

}  // namespace millrace
