// What Node does not tell about files on every supported version.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// Bytes of the unit in which the file system of `path` counts its blocks, or -errno. It is not the preferred transfer
// size that Node reports as bsize: on virtiofs the two differ by a factor of 256.
long FragmentBytes(const char* path);

// Maps `bytes` of a file as LMDB does, and unmaps them. 0, or -errno.
int ProbeFileMap(int fd, size_t bytes);

// Frees the blocks of a range, which then reads as zeros. The file keeps its length. Returns 0 or -errno.
int PunchHole(int fd, int64_t offset, int64_t bytes);

// The first offset at or after `offset` that is not in a hole, or -errno: -ENXIO if there is none.
int64_t SeekData(int fd, int64_t offset);

// Asks Btrfs to overwrite an empty file in place, or the files that a directory gets later. Returns 1 if the attribute
// is set afterwards, 0 if not, as for a file that has contents, or -errno.
int DisableCopyOnWrite(int fd);

// Clears that attribute of a directory. Returns 0 or -errno.
int EnableCopyOnWrite(int fd);

// Returns 1 if the attribute is clear, 0 if it is set, or -errno.
int IsCopyOnWrite(int fd);

// Returns 1 if any data of the Btrfs that holds the file has a profile other than single and RAID 0, 0 if none has, or
// -errno. It needs no privileges.
int HasRedundantData(int fd);

}  // namespace millrace
