// Bindings that lock files, map files, punch holes, and survive memory faults in a mapped file.

#include <sys/mman.h>

#include "binding.h"
#include "storage/bus_error.h"
#include "storage/file_lock.h"
#include "storage/file_system.h"

namespace millrace {
namespace {

// lockFile(fd), lockReaderTable(fd), disableCopyOnWrite(fd), enableCopyOnWrite(fd), isCopyOnWrite(fd),
// hasRedundantData(fd)
template <int (*kFunction)(int)>
napi_value OnFile(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const int fd = args.Int(0);
  return Number(env, args.ok() ? kFunction(fd) : -EINVAL);
}

// fragmentBytes(path)
napi_value Fragment(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const std::string path = args.Text(0);
  return Number(env, args.ok() ? FragmentBytes(path.c_str()) : -EINVAL);
}

// probeFileMap(fd, bytes)
napi_value Probe(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const int fd = args.Int(0);
  const size_t bytes = args.Size(1);
  return Number(env, args.ok() && bytes > 0 ? ProbeFileMap(fd, bytes) : -EINVAL);
}

// punchHole(fd, offset, bytes)
napi_value Punch(napi_env env, napi_callback_info info) {
  Arguments<3> args(env, info);
  const int fd = args.Int(0);
  const size_t offset = args.Size(1), bytes = args.Size(2);
  return Number(env, args.ok() ? PunchHole(fd, offset, bytes) : -EINVAL);
}

// seekData(fd, offset)
napi_value Seek(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const int fd = args.Int(0);
  const size_t offset = args.Size(1);
  return Number(env, args.ok() ? SeekData(fd, offset) : -EINVAL);
}

// mapFile(fd, bytes): a private mapping as a Buffer, or undefined unless all of it could be read into memory
napi_value Map(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  [[maybe_unused]] const int fd = args.Int(0);
  [[maybe_unused]] const size_t length = args.Size(1);
  napi_value result = nullptr;
#ifdef MADV_POPULATE_READ
  void* data = args.ok() ? mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_PRIVATE, fd, 0) : MAP_FAILED;
  if (data == MAP_FAILED) return nullptr;
  const auto unmap = [](napi_env, void* at, void* size) { munmap(at, reinterpret_cast<size_t>(size)); };
  if (madvise(data, length, MADV_POPULATE_READ) != 0) munmap(data, length);
  else napi_create_external_buffer(env, length, data, unmap, reinterpret_cast<void*>(length), &result);
#endif
  return result;
}

// installBusErrorHandler(message, readerTableMessage)
napi_value InstallHandler(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const std::string_view message = args.View(0), reader_table_message = args.View(1);
  return Number(env, args.ok() ? InstallBusErrorHandler(message, reader_table_message) : -EINVAL);
}

// guardMapped(path)
napi_value Guard(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const std::string path = args.Text(0);
  return Number(env, args.ok() ? GuardMapped(path.c_str()) : -EINVAL);
}

template <auto kFunction>
napi_value Count(napi_env env, napi_callback_info) {
  return Number(env, kFunction());
}

template <void (*kFunction)()>
napi_value Run(napi_env, napi_callback_info) {
  kFunction();
  return nullptr;
}

}  // namespace

bool ExportFiles(napi_env env, napi_value exports) {
  return Export(env, exports,
                {{"lockFile", OnFile<LockFile>}, {"lockReaderTable", OnFile<LockReaderTable>},
                 {"fragmentBytes", Fragment}, {"probeFileMap", Probe}, {"mapFile", Map},
                 {"installBusErrorHandler", InstallHandler}, {"guardMapped", Guard},
                 {"unguardMapped", Run<UnguardMapped>}, {"readFaults", Count<ReadFaults>},
                 {"restorePages", Count<RestorePages>}, {"makeBusErrorFatal", Run<MakeBusErrorFatal>},
                 {"punchHole", Punch}, {"seekData", Seek}, {"disableCopyOnWrite", OnFile<DisableCopyOnWrite>},
                 {"enableCopyOnWrite", OnFile<EnableCopyOnWrite>}, {"isCopyOnWrite", OnFile<IsCopyOnWrite>},
                 {"hasRedundantData", OnFile<HasRedundantData>}});
}

}  // namespace millrace
