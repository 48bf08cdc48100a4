// The N-API edge: reads arguments, calls the plain C++ parts, returns numbers. No exception crosses it: arguments of
// the wrong kind answer -EINVAL, and src/native/ (the only caller) asserts that this never happens.

#include <fcntl.h>
#include <node_api.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <string>

#include "storage/bus_error.h"
#include "storage/crc32c.h"
#include "door.h"
#include "storage/file_cache_binding.h"
#include "storage/file_lock.h"
#include "storage/file_system.h"
#include "runtime/heap_trim_door.h"
#include "storage/huffman.h"
#include "storage/journal_verify.h"
#include "storage/journal_write.h"
#include "storage/lmdb_error_bound.h"
#include "lua/lua_door.h"
#include "storage/page_items.h"
#include "net/peer_exchange.h"
#include "net/reactor_door.h"
#include "net/socket_now.h"
#include "net/socket_send.h"
#include "rdb/rdb_binding.h"
#include "runtime/libm_binding.h"
#include "runtime/thread_cores.h"
#include "runtime/turn_meter_door.h"
#include "storage/row_file_binding.h"
#include "storage/wire_entries.h"

namespace {

using millrace::Export;
using millrace::Number;

constexpr size_t kArgumentsMax = 6;
constexpr uint32_t kPiecesMax = 64;

// Arguments of one call. Every reader returns false when the argument is missing or of another kind.
struct Arguments {
  napi_env env;
  napi_value values[kArgumentsMax] = {};
  size_t count = kArgumentsMax;

  Arguments(napi_env env_, napi_callback_info info) : env(env_) {
    if (napi_get_cb_info(env, info, &count, values, nullptr, nullptr) != napi_ok) count = 0;
  }
  bool Integer(size_t index, int64_t* out) const {
    return index < count && napi_get_value_int64(env, values[index], out) == napi_ok;
  }
  bool Bytes(size_t index, uint8_t** bytes, size_t* length) const {
    void* data = nullptr;
    if (index >= count || napi_get_buffer_info(env, values[index], &data, length) != napi_ok) return false;
    *bytes = static_cast<uint8_t*>(data);
    return true;
  }
};

// The bytes of argument `index` that the two arguments after it bound.
bool Range(const Arguments& args, size_t index, uint8_t** bytes, size_t* length) {
  int64_t from = 0;
  int64_t to = 0;
  if (!args.Bytes(index, bytes, length) || !args.Integer(index + 1, &from) || !args.Integer(index + 2, &to) ||
      from < 0 || to < from || static_cast<uint64_t>(to) > *length) {
    return false;
  }
  *bytes += from;
  *length = static_cast<size_t>(to - from);
  return true;
}

// crc32c(bytes, from, to): checksum of bytes[from, to)
napi_value Crc32cOf(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* bytes = nullptr;
  size_t length = 0;
  if (!Range(args, 0, &bytes, &length)) return Number(env, -EINVAL);
  return Number(env, millrace::Crc32c(0, bytes, length));
}

// huffmanEncode(source, from, to, block, at): bytes written, 0, or -EINVAL
napi_value HuffmanEncode(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* source = nullptr;
  uint8_t* block = nullptr;
  size_t length = 0;
  size_t capacity = 0;
  int64_t at = 0;
  if (!Range(args, 0, &source, &length) || !args.Bytes(3, &block, &capacity) || !args.Integer(4, &at) ||
      at < static_cast<int64_t>(millrace::kHuffmanCodeBytes) ||
      static_cast<uint64_t>(at) + length + millrace::kHuffmanSlackBytes > capacity) {
    return Number(env, -EINVAL);
  }
  return Number(env, static_cast<int64_t>(millrace::HuffmanEncode(block, source, length, block + at)));
}

// huffmanDecode(source, from, to, code, target, length): 0, or -EINVAL
napi_value HuffmanDecode(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* source = nullptr;
  uint8_t* code = nullptr;
  uint8_t* target = nullptr;
  size_t bytes = 0;
  size_t code_bytes = 0;
  size_t capacity = 0;
  int64_t length = 0;
  const bool decoded = Range(args, 0, &source, &bytes) && args.Bytes(3, &code, &code_bytes) &&
                       code_bytes >= millrace::kHuffmanCodeBytes && args.Bytes(4, &target, &capacity) &&
                       args.Integer(5, &length) && length >= 0 && static_cast<uint64_t>(length) <= capacity &&
                       millrace::HuffmanDecode(code, source, bytes, target, length);
  return Number(env, decoded ? 0 : -EINVAL);
}

// writeRecords(fd, bytes, length, offset): bytes written, or -errno
napi_value WriteRecords(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  uint8_t* bytes = nullptr;
  size_t capacity = 0;
  int64_t length = 0;
  int64_t offset = 0;
  if (!args.Integer(0, &fd) || !args.Bytes(1, &bytes, &capacity)) return Number(env, -EINVAL);
  if (!args.Integer(2, &length) || !args.Integer(3, &offset)) return Number(env, -EINVAL);
  if (length < 0 || static_cast<uint64_t>(length) > capacity || offset < 0) return Number(env, -EINVAL);
  return Number(env, millrace::WriteRecords(static_cast<int>(fd), bytes, static_cast<size_t>(length), offset));
}

// intactRecordBytes(bytes, from, firstSequence, wanted): a length
napi_value IntactRecordBytes(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* bytes = nullptr;
  size_t length = 0;
  int64_t from = 0;
  int64_t first = 0;
  int64_t wanted = 0;
  const bool is_given =
      args.Bytes(0, &bytes, &length) && args.Integer(1, &from) && args.Integer(2, &first) && args.Integer(3, &wanted);
  const auto skipped = static_cast<size_t>(from);
  if (!is_given || skipped > length) return Number(env, 0);
  const size_t intact = millrace::IntactRecordBytes(bytes + skipped, length - skipped, static_cast<uint64_t>(first),
                                                    static_cast<size_t>(wanted));
  return Number(env, static_cast<int64_t>(intact));
}

// sendPieces(fd, pieces): bytes sent, or -errno
napi_value SendPieces(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  uint32_t count = 0;
  if (!args.Integer(0, &fd) || args.count < 2) return Number(env, -EINVAL);
  if (napi_get_array_length(env, args.values[1], &count) != napi_ok) return Number(env, -EINVAL);
  iovec pieces[kPiecesMax];
  if (count > kPiecesMax) count = kPiecesMax;
  for (uint32_t i = 0; i < count; i++) {
    napi_value piece = nullptr;
    if (napi_get_element(env, args.values[1], i, &piece) != napi_ok) return Number(env, -EINVAL);
    if (napi_get_buffer_info(env, piece, &pieces[i].iov_base, &pieces[i].iov_len) != napi_ok) {
      return Number(env, -EINVAL);
    }
  }
  return Number(env, millrace::SendPieces(static_cast<int>(fd), pieces, count));
}

// sendRange(fd, bytes, from, to): as sendPieces, of one: no array has to be looked into
napi_value SendRange(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  uint8_t* bytes = nullptr;
  size_t length = 0;
  int64_t from = 0;
  int64_t to = 0;
  if (!args.Integer(0, &fd) || !args.Bytes(1, &bytes, &length) || !args.Integer(2, &from) || !args.Integer(3, &to) ||
      from < 0 || to < from || static_cast<size_t>(to) > length) {
    return Number(env, -EINVAL);
  }
  iovec piece = {bytes + from, static_cast<size_t>(to - from)};
  return Number(env, millrace::SendPieces(static_cast<int>(fd), &piece, 1));
}

// shutDown(fd): 0, or -errno
napi_value ShutDown(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  if (!args.Integer(0, &fd)) return Number(env, -EINVAL);
  return Number(env, shutdown(static_cast<int>(fd), SHUT_WR) == 0 ? 0 : -errno);
}

// sayAtBusError(words): 0, or -errno
napi_value SayAtBusError(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* words = nullptr;
  size_t length = 0;
  if (!args.Bytes(0, &words, &length)) return Number(env, -EINVAL);
  return Number(env, millrace::SayAtBusError(words, length));
}

// guardMapped(path): 0, or -errno
napi_value GuardMapped(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* path = nullptr;
  size_t length = 0;
  if (!args.Bytes(0, &path, &length)) return Number(env, -EINVAL);
  return Number(env, millrace::GuardMapped(std::string(reinterpret_cast<const char*>(path), length).c_str()));
}

// unguardMapped(): 0
napi_value UnguardMapped(napi_env env, napi_callback_info) {
  millrace::UnguardMapped();
  return Number(env, 0);
}

// readFaults(): pages replaced ever
napi_value ReadFaults(napi_env env, napi_callback_info) { return Number(env, millrace::ReadFaults()); }

// restorePages(): how many were
napi_value RestorePages(napi_env env, napi_callback_info) { return Number(env, millrace::RestorePages()); }

// makeThreadMortal(): 0
napi_value MakeThreadMortal(napi_env env, napi_callback_info) {
  millrace::MakeThreadMortal();
  return Number(env, 0);
}

// standBack(threadId): 0, or -errno
napi_value StandBack(napi_env env, napi_callback_info info) {
  int64_t id = 0;
  if (!Arguments(env, info).Integer(0, &id)) return Number(env, -EINVAL);
  const int left = millrace::LeaveOneCore(static_cast<int>(id));
  return Number(env, left < 0 ? left : millrace::WaitForTurn(static_cast<int>(id)));
}

// boundLmdbErrors(): see storage/lmdb_error_bound.h
napi_value BoundLmdbErrors(napi_env env, napi_callback_info) { return Number(env, millrace::BoundLmdbErrors()); }

// lockFile(fd): 0, or -errno
napi_value LockFile(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  if (!args.Integer(0, &fd)) return Number(env, -EINVAL);
  return Number(env, millrace::LockFile(static_cast<int>(fd)));
}

// fragmentBytes(path): see storage/file_system.h
napi_value FragmentBytes(napi_env env, napi_callback_info info) {
  uint8_t* path = nullptr;
  size_t length = 0;
  if (!Arguments(env, info).Bytes(0, &path, &length)) return Number(env, -EINVAL);
  return Number(env, millrace::FragmentBytes(std::string(reinterpret_cast<const char*>(path), length).c_str()));
}

// probeFileMap(fd, bytes): 0, or -errno
napi_value ProbeFileMap(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  int64_t bytes = 0;
  if (!args.Integer(0, &fd) || !args.Integer(1, &bytes) || bytes <= 0) return Number(env, -EINVAL);
  return Number(env, millrace::ProbeFileMap(static_cast<int>(fd), static_cast<size_t>(bytes)));
}

constexpr size_t kPlaceBytes = 2 * sizeof(uint32_t);

// The places of `count` items in argument `index`. False when they are fewer.
bool Places(const Arguments& args, size_t index, int64_t count, uint32_t** places, size_t bytes_each = kPlaceBytes) {
  uint8_t* bytes = nullptr;
  size_t length = 0;
  if (!args.Bytes(index, &bytes, &length)) return false;
  *places = reinterpret_cast<uint32_t*>(bytes);
  return count >= 0 && static_cast<uint64_t>(count) <= length / bytes_each;
}

// gatherItems(bytes, places, count, to, at): where the items end in `to`, or -EINVAL
napi_value GatherItems(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* bytes = nullptr;
  uint8_t* to = nullptr;
  uint32_t* places = nullptr;
  size_t length = 0;
  size_t room = 0;
  int64_t count = 0;
  int64_t at = 0;
  if (!args.Bytes(0, &bytes, &length) || !args.Integer(2, &count) || !args.Bytes(3, &to, &room) ||
      !args.Integer(4, &at) || !Places(args, 1, count, &places)) {
    return Number(env, -EINVAL);
  }
  if (at < 0 || static_cast<uint64_t>(at) > room) return Number(env, -EINVAL);
  const int64_t written = millrace::GatherItems(bytes, length, places, static_cast<size_t>(count), to + at,
                                                room - static_cast<size_t>(at));
  return Number(env, written < 0 ? -EINVAL : at + written);
}

// placeItems(bytes, places, count): how many bytes all keys begin with, or -EINVAL
napi_value PlaceItems(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* bytes = nullptr;
  uint32_t* places = nullptr;
  size_t length = 0;
  int64_t count = 0;
  if (!args.Bytes(0, &bytes, &length) || !args.Integer(2, &count) || !Places(args, 1, count, &places)) {
    return Number(env, -EINVAL);
  }
  const int64_t skip = millrace::PlaceItems(bytes, length, places, static_cast<size_t>(count));
  return Number(env, skip < 0 ? -EINVAL : skip);
}

// sendEach(bytes, places, count): for each place {fd, from, to} as sendRange, whose result replaces the descriptor
napi_value SendEach(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* bytes = nullptr;
  uint32_t* place = nullptr;
  size_t length = 0;
  int64_t count = 0;
  constexpr size_t kWords = 3;
  if (!args.Bytes(0, &bytes, &length) || !args.Integer(2, &count) ||
      !Places(args, 1, count, &place, kWords * sizeof(uint32_t))) {
    return Number(env, -EINVAL);
  }
  for (; count > 0; count--, place += kWords) {
    if (place[2] < place[1] || place[2] > length) return Number(env, -EINVAL);
    iovec piece = {bytes + place[1], place[2] - place[1]};
    place[0] = static_cast<uint32_t>(millrace::SendPieces(static_cast<int>(place[0]), &piece, 1));
  }
  return Number(env, 0);
}

// placeEntries(bytes, from, to, count, words): 0, or -EINVAL
napi_value PlaceEntries(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* bytes = nullptr;
  uint32_t* words = nullptr;
  size_t length = 0;
  int64_t from = 0;
  int64_t to = 0;
  int64_t count = 0;
  const bool placed = args.Bytes(0, &bytes, &length) && args.Integer(1, &from) && args.Integer(2, &to) && from >= 0 &&
                      from <= to && static_cast<size_t>(to) <= length && args.Integer(3, &count) &&
                      Places(args, 4, count, &words, millrace::kEntryWords * sizeof(uint32_t)) &&
                      millrace::PlaceEntries(bytes, from, to, words, count);
  return Number(env, placed ? 0 : -EINVAL);
}

// canMap(bytes): whether the system gives so much now
napi_value CanMap(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t bytes = 0;
  napi_value result = nullptr;
  bool given = true;
  if (args.Integer(0, &bytes) && bytes > 0) {
    const auto length = static_cast<size_t>(bytes);
    void* room = mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    given = room != MAP_FAILED && munmap(room, length) == 0;
  }
  napi_get_boolean(env, given, &result);
  return result;
}

// mapFile(fd, bytes): a Buffer whose changes stay in memory, or undefined unless all of it could be brought into memory
napi_value MapFile(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  int64_t bytes = 0;
  if (!args.Integer(0, &fd) || !args.Integer(1, &bytes)) return nullptr;
  napi_value result = nullptr;
#ifdef MADV_POPULATE_READ
  const auto length = static_cast<size_t>(bytes);
  void* data = mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_PRIVATE, static_cast<int>(fd), 0);
  if (data == MAP_FAILED) return nullptr;
  const auto unmap = [](napi_env, void* at, void* size) { munmap(at, reinterpret_cast<size_t>(size)); };
  if (madvise(data, length, MADV_POPULATE_READ) != 0) munmap(data, length);
  else napi_create_external_buffer(env, length, data, unmap, reinterpret_cast<void*>(length), &result);
#endif
  return result;
}

// beginWriteBack(fd): uses a duplicate, because Node closes the descriptors that a worker opened when it ends
napi_value BeginWriteBack(napi_env env, napi_callback_info info) {
  int64_t fd = 0;
  if (!Arguments(env, info).Integer(0, &fd)) return nullptr;
  const int duplicate = fcntl(static_cast<int>(fd), F_DUPFD_CLOEXEC, 0);
  if (duplicate >= 0) millrace::BeginWriteBack(duplicate);
  return nullptr;
}

// reserveRoom(fd, offset, bytes): 0, or -errno
napi_value ReserveRoom(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  int64_t offset = 0;
  int64_t bytes = 0;
  if (!args.Integer(0, &fd) || !args.Integer(1, &offset) || !args.Integer(2, &bytes)) return Number(env, -EINVAL);
  return Number(env, millrace::ReserveRoom(static_cast<int>(fd), offset, bytes));
}

// receiveNow(fd, bytes): bytes received, 0 at the end, or -errno
napi_value ReceiveNow(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  uint8_t* bytes = nullptr;
  size_t length = 0;
  if (!args.Integer(0, &fd) || !args.Bytes(1, &bytes, &length)) return Number(env, -EINVAL);
  return Number(env, millrace::ReceiveNow(static_cast<int>(fd), bytes, length));
}

// acceptNow(fd): the new descriptor, or -errno
napi_value AcceptNow(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  if (!args.Integer(0, &fd)) return Number(env, -EINVAL);
  return Number(env, millrace::AcceptNow(static_cast<int>(fd)));
}

// tuneSocket(fd, keepAliveS)
napi_value TuneSocket(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  int64_t seconds = 0;
  if (!args.Integer(0, &fd) || !args.Integer(1, &seconds)) return nullptr;
  millrace::TuneSocket(static_cast<int>(fd), static_cast<int>(seconds));
  return nullptr;
}

// socketAddress(fd, ofPeer: 0 or 1)
napi_value SocketAddress(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  int64_t fd = 0;
  int64_t of_peer = 0;
  if (!args.Integer(0, &fd) || !args.Integer(1, &of_peer)) fd = -1;
  const std::string address = millrace::SocketAddress(static_cast<int>(fd), of_peer != 0);
  napi_value result = nullptr;
  napi_create_string_latin1(env, address.data(), address.size(), &result);
  return result;
}

// socketPair(fds: room for two 32-bit integers)
napi_value SocketPair(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* fds = nullptr;
  size_t length = 0;
  if (!args.Bytes(0, &fds, &length) || length != 2 * sizeof(int)) return Number(env, -EINVAL);
  return Number(env, millrace::SocketPair(reinterpret_cast<int*>(fds)));
}

// sendDatagram(address, message)
napi_value SendDatagram(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* address = nullptr;
  uint8_t* message = nullptr;
  size_t address_length = 0;
  size_t length = 0;
  if (!args.Bytes(0, &address, &address_length) || !args.Bytes(1, &message, &length)) return Number(env, -EINVAL);
  return Number(env, millrace::SendDatagram(address, address_length, message, length));
}

// exchange(host, port, timeoutMs, request, lines): where it ended (ExchangeStage) in the first byte, then what was read
napi_value Exchange(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  uint8_t* host = nullptr;
  uint8_t* request = nullptr;
  size_t host_length = 0;
  size_t length = 0;
  int64_t port = 0;
  int64_t timeout_ms = 0;
  int64_t lines = 0;
  if (!args.Bytes(0, &host, &host_length) || !args.Integer(1, &port) || !args.Integer(2, &timeout_ms) ||
      !args.Bytes(3, &request, &length) || !args.Integer(4, &lines) || lines < 0) {
    return nullptr;
  }
  std::string reply(1, '\0');
  const std::string name(reinterpret_cast<const char*>(host), host_length);
  reply[0] = static_cast<char>(millrace::Exchange(name, static_cast<int>(port), static_cast<int>(timeout_ms), request,
                                                  length, static_cast<size_t>(lines), &reply));
  napi_value result = nullptr;
  napi_create_buffer_copy(env, reply.size(), reply.data(), nullptr, &result);
  return result;
}

napi_value Init(napi_env env, napi_value exports) {
  const bool complete = Export(env, exports, "crc32c", Crc32cOf) && millrace::ExportFileCache(env, exports) &&
                        Export(env, exports, "huffmanEncode", HuffmanEncode) &&
                        Export(env, exports, "huffmanDecode", HuffmanDecode) &&
                        Export(env, exports, "writeRecords", WriteRecords) &&
                        Export(env, exports, "intactRecordBytes", IntactRecordBytes) &&
                        Export(env, exports, "mapFile", MapFile) &&
                        Export(env, exports, "beginWriteBack", BeginWriteBack) &&
                        Export(env, exports, "reserveRoom", ReserveRoom) &&
                        Export(env, exports, "sendPieces", SendPieces) &&
                        Export(env, exports, "sendRange", SendRange) &&
                        Export(env, exports, "sendEach", SendEach) &&
                        Export(env, exports, "shutDown", ShutDown) &&
                        Export(env, exports, "receiveNow", ReceiveNow) &&
                        Export(env, exports, "acceptNow", AcceptNow) &&
                        Export(env, exports, "socketPair", SocketPair) &&
                        Export(env, exports, "sendDatagram", SendDatagram) &&
                        Export(env, exports, "tuneSocket", TuneSocket) &&
                        Export(env, exports, "socketAddress", SocketAddress) &&
                        Export(env, exports, "boundLmdbErrors", BoundLmdbErrors) &&
                        Export(env, exports, "canMap", CanMap) &&
                        Export(env, exports, "probeFileMap", ProbeFileMap) &&
                        Export(env, exports, "fragmentBytes", FragmentBytes) &&
                        Export(env, exports, "gatherItems", GatherItems) &&
                        Export(env, exports, "placeItems", PlaceItems) &&
                        Export(env, exports, "placeEntries", PlaceEntries) &&
                        Export(env, exports, "exchange", Exchange) &&
                        Export(env, exports, "sayAtBusError", SayAtBusError) &&
                        Export(env, exports, "guardMapped", GuardMapped) &&
                        Export(env, exports, "unguardMapped", UnguardMapped) &&
                        Export(env, exports, "readFaults", ReadFaults) &&
                        Export(env, exports, "restorePages", RestorePages) &&
                        Export(env, exports, "makeThreadMortal", MakeThreadMortal) &&
                        Export(env, exports, "standBack", StandBack) &&
                        Export(env, exports, "lockFile", LockFile) && millrace::ExportLua(env, exports) &&
                        millrace::ExportHeapTrim(env, exports) && millrace::ExportReactor(env, exports) &&
                        millrace::ExportRdb(env, exports) && millrace::ExportTurnMeter(env, exports) &&
                        millrace::ExportLibm(env, exports) && millrace::ExportRowFile(env, exports);
  return complete ? exports : nullptr;
}

}  // namespace

NAPI_MODULE(NODE_GYP_MODULE_NAME, Init)
