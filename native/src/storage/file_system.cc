#include "storage/file_system.h"

#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>

namespace millrace {

long FragmentBytes(const char* path) {
  struct statfs volume;
  if (statfs(path, &volume) != 0) return -errno;
  return volume.f_frsize > 0 ? volume.f_frsize : volume.f_bsize;
}

int ProbeFileMap(int fd, size_t bytes) {
  void* const map = mmap(nullptr, bytes, PROT_READ, MAP_SHARED, fd, 0);
  if (map == MAP_FAILED) return -errno;
  munmap(map, bytes);
  return 0;
}

int PunchHole(int fd, int64_t offset, int64_t bytes) {
  while (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, bytes) != 0) {
    if (errno != EINTR) return -errno;
  }
  return 0;
}

int64_t SeekData(int fd, int64_t offset) {
  const off_t found = lseek(fd, offset, SEEK_DATA);
  return found < 0 ? -errno : found;
}

int DisableCopyOnWrite(int fd) {
  int flags = 0;
  if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return -errno;
  if ((flags & FS_NOCOW_FL) != 0) return 1;
  // Btrfs refuses the attribute while one about compression is set.
  const int plain = flags & ~(FS_COMPR_FL | FS_NOCOMP_FL), wanted = plain | FS_NOCOW_FL;
  if (plain != flags && ioctl(fd, FS_IOC_SETFLAGS, &plain) != 0) return -errno;
  if (ioctl(fd, FS_IOC_SETFLAGS, &wanted) != 0 || ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return -errno;
  return (flags & FS_NOCOW_FL) != 0;
}

int EnableCopyOnWrite(int fd) {
  int flags = 0;
  if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return -errno;
  flags &= ~FS_NOCOW_FL;
  return ioctl(fd, FS_IOC_SETFLAGS, &flags) == 0 ? 0 : -errno;
}

int IsCopyOnWrite(int fd) {
  int flags = 0;
  if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return -errno;
  return (flags & FS_NOCOW_FL) == 0;
}

int HasRedundantData(int fd) {
  // The reply has a slot for each pair of block type and profile in use, of which fewer than 40 exist.
  constexpr size_t kSlots = 64;
  constexpr size_t kBytes = sizeof(btrfs_ioctl_space_args) + kSlots * sizeof(btrfs_ioctl_space_info);
  alignas(btrfs_ioctl_space_args) unsigned char buffer[kBytes] = {};
  auto* const reply = reinterpret_cast<btrfs_ioctl_space_args*>(buffer);
  reply->space_slots = kSlots;
  if (ioctl(fd, BTRFS_IOC_SPACE_INFO, reply) != 0) return -errno;
  uint64_t flags = 0;
  for (size_t i = 0; i < reply->total_spaces; i++) {
    if ((reply->spaces[i].flags & BTRFS_BLOCK_GROUP_DATA) != 0) flags |= reply->spaces[i].flags;
  }
  if (flags == 0) return -ENODATA;
  return (flags & ~(BTRFS_BLOCK_GROUP_TYPE_MASK | BTRFS_BLOCK_GROUP_RAID0)) != 0;
}

}  // namespace millrace
