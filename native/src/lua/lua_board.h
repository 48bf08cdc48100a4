// What TypeScript and the interpreter tell each other when one hands over to the other: 32-bit words in shared memory,
// since each argument and result would cost a call of N-API. The same layout and numbers stand in src/native/lua.ts.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// From TypeScript.
enum Order : uint32_t {
  // To what was asked: `number` bytes in the reply buffer or the Buffer given, or a verdict.
  kOrderAnswer = 0,
  // The Buffer given holds the request; without one it is that of the run before.
  kOrderRun = 1,
  // The Buffer given is the source.
  kOrderCompile = 2,
  kOrderLoad = 3,
  kOrderDrop = 4,
  kOrderCollect = 5,
  // The Buffer given is the wire from now on; also the answer to kServiceRoom.
  kOrderWire = 6,
  // What was asked cannot be answered.
  kOrderRefuse = 7,
  // In place of a command's reply: the script ends at once, as a killed one does.
  kOrderAbort = 8,
  // Done if the function is stateless, and failed otherwise: see lua_reach.h.
  kOrderInspect = 9,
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
  // A wire of `number` bytes or more, with what the present one holds.
  kServiceRoom = 7,
  // The command that is still on the wire took `slow_us` or longer.
  kServiceSlow = 8,
  // The order is carried out.
  kServiceDone = 9,
  kServiceFailed = 10,
};

enum OrderFlag : uint32_t { kFlagLibrary = 1, kFlagResp3 = 2 };

// Calls with more arguments are parsed by TypeScript.
constexpr size_t kPlacesMax = 128;
// See lua_atoms.h.
constexpr size_t kAtoms = 1024;

struct Board {
  // An Order or a Service.
  uint32_t message;
  uint32_t number;
  // Of the function that an order is about, or that was compiled.
  uint32_t reference;
  uint32_t flags;
  // A run's arguments are those of the RESP array [from, to) behind the first `skip`, and begin with `keys` keys.
  uint32_t from, to, skip, keys;
  // After so long kServiceBusy is asked for again and again; 0 for never.
  uint32_t threshold_ms;
  uint32_t memory_bytes;
  // What the last command took, and from where on that is slow.
  float command_us, slow_us;
  // Of the call on the wire.
  uint32_t argc;
  uint32_t starts[kPlacesMax];
  uint32_t lengths[kPlacesMax];
  uint16_t atoms[kPlacesMax];
  // By atom: TypeScript has made its string.
  uint8_t known[kAtoms];
};

}  // namespace millrace
