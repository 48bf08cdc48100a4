// The shared memory through which TypeScript and the interpreter pass messages, since each argument and result would
// cost an N-API call. src/native/lua.ts repeats the layout and the numbers.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// From TypeScript.
enum Operation : uint32_t {
  // Answers a service: `number` is the length of the reply, in the reply buffer or the Buffer given, or a Verdict.
  kOpAnswer = 0,
  // The Buffer given holds the request; without one it is that of the run before.
  kOpRun = 1,
  // The Buffer given is the source.
  kOpCompile = 2,
  kOpLoad = 3,
  kOpDrop = 4,
  kOpCollect = 5,
  // The Buffer given is the wire from now on; also the answer to kServiceGrowWire.
  kOpWire = 6,
  // The service has failed.
  kOpRefuse = 7,
  // In place of a command's reply: the script ends at once, as a killed one does.
  kOpAbort = 8,
  // Done if the function is stateless, and failed otherwise: see lua_global_access.h.
  kOpInspect = 9,
};

// From the interpreter. `number` is the bytes on the wire unless said otherwise.
enum Service : uint32_t {
  kServiceCommand = 0,
  kServiceSha1 = 1,
  kServiceLog = 2,
  kServiceProtocol = 3,
  kServiceAclCheck = 4,
  kServiceRegister = 5,
  kServiceBusy = 6,
  // Asks for a wire of at least `number` bytes, with the contents of the present one.
  kServiceGrowWire = 7,
  // The command that is still on the wire took `slow_us` or longer.
  kServiceSlow = 8,
  // The operation is carried out.
  kServiceDone = 9,
  kServiceFailed = 10,
};

enum Verdict : uint32_t { kVerdictContinue = 0, kVerdictKill = 1, kVerdictTimeOut = 2 };

enum OperationFlag : uint32_t { kFlagLibrary = 1, kFlagResp3 = 2 };

// Calls with more arguments are parsed by TypeScript.
constexpr size_t kIndexedArgumentsMax = 128;
// See lua_intern_table.h.
constexpr size_t kInternedMax = 1024;

struct ControlBlock {
  // An Operation or a Service.
  uint32_t message;
  uint32_t number;
  // Of the function that an operation is about, or that was compiled.
  uint32_t reference;
  uint32_t flags;
  // A run's arguments are those of the RESP array [from, to) behind the first `skip`, and begin with `keys` keys.
  uint32_t from, to, skip, keys;
  // After this time, kServiceBusy is requested repeatedly; 0 for never.
  uint32_t threshold_ms;
  uint32_t memory_bytes;
  // The duration of the last command, and the threshold for kServiceSlow.
  float command_us, slow_us;
  // The arguments of the call on the wire. An intern ID of 0 means none.
  uint32_t argc;
  uint32_t starts[kIndexedArgumentsMax];
  uint32_t lengths[kIndexedArgumentsMax];
  uint16_t intern_ids[kIndexedArgumentsMax];
  // By intern ID: nonzero once TypeScript has made the string.
  uint8_t known[kInternedMax];
};
static_assert(offsetof(ControlBlock, command_us) == 10 * 4 && offsetof(ControlBlock, starts) == 13 * 4);
static_assert(sizeof(ControlBlock) == 13 * 4 + 10 * kIndexedArgumentsMax + kInternedMax);

}  // namespace millrace
