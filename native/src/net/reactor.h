// The listening sockets and those of all clients, on Node's event loop but without Node's streams. They are in an epoll
// set of their own, which the loop watches as one descriptor. What arrives in one iteration of the loop is received
// into one buffer and reported in one call; input that would make the iteration long waits for the next.
// See docs/internals/execution.md.
//
// Invariants: (1) a slot is reused only in a later iteration, so events of a closed socket never reach its successor;
// (2) a slot is in queue_ exactly while it is `queued`; (3) watched_count_ sockets are watched for something.
#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

namespace millrace {

// The layout of EVENT in src/native/reactor.ts.
struct ReactorEvent {
  int32_t slot;
  // Bytes received; 0 at the end of the stream; -errno; kWritable; kAcceptable.
  int32_t result;
  // Where the bytes lie in the buffer.
  int32_t offset;
};
static_assert(sizeof(ReactorEvent) == 3 * sizeof(int32_t));

constexpr int32_t kWritable = INT32_MIN;
// Connections may be waiting at a listening socket.
constexpr int32_t kAcceptable = INT32_MIN + 1;
constexpr int kWatchRead = 1;
constexpr int kWatchWrite = 2;

// Enters a socket that libuv is about to watch into the loop's epoll set. libuv aborts when the kernel refuses it a
// watch, but takes over one that exists. 0, or -errno.
int ReserveWatch(uv_loop_t* loop, int fd);

class Reactor {
 public:
  // Called at most once per iteration, with the number of events so far. It must not throw.
  using Callback = void (*)(void* context, size_t events);

  // `input` and `events` stay the caller's and must outlive the reactor.
  Reactor(uint8_t* input, size_t input_bytes, ReactorEvent* events, size_t events_max, Callback callback,
          void* context);
  Reactor(const Reactor&) = delete;
  Reactor& operator=(const Reactor&) = delete;

  // 0, or -errno.
  int Start(uv_loop_t* loop);
  // Takes over a connected socket; returns its slot. On failure it closes the descriptor and returns -errno.
  int Add(int fd);
  // As Add, for a listening socket, which is watched from now on.
  int AddListener(int fd);
  // The descriptor of a new connection, closed on exec and not blocking, or -errno (-EAGAIN: none is waiting).
  // If the process has no descriptor left, one waiting connection is closed.
  int Accept(size_t slot);
  // What to watch for: kWatchRead, kWatchWrite, both, or 0. If the kernel refuses, the socket is
  // watched no more and its next event is that error.
  void Watch(size_t slot, int watched);
  // From the callback: reads more sockets if there is time left. Returns the iteration's total number of events.
  size_t ReceiveMore();
  // Closes the descriptor.
  void Close(size_t slot);
  // Closes the remaining sockets. The reactor deletes itself once libuv has closed its handles.
  void Stop();

 private:
  struct Socket {
    // -1 in a slot that is free.
    int fd = -1;
    int watched = 0;
    bool is_listening = false;
    // It waits in queue_ to be read.
    bool queued = false;
    // A short read does not mean that it is drained: the stream's end, or bytes after an urgent one, may remain.
    bool may_read_short = false;
    // The errno with which the kernel refused to watch it, or 0.
    int refusal = 0;
  };

  static void OnCheck(uv_check_t* check);
  // Updates the epoll set. That also rearms the edge trigger, so a socket that is ready now is reported again.
  void Register(size_t slot, int operation);
  void SetWatched(Socket& socket, int watched);
  void Refuse(size_t slot, int error);
  void Enqueue(size_t slot);
  // False if more sockets may be ready.
  bool Poll();
  void RunIteration();
  void ReceiveQueued();
  void Receive(size_t slot);
  void Report(size_t slot, int32_t result, size_t offset);

  uint8_t* const input_;
  const size_t input_bytes_;
  ReactorEvent* const events_;
  const size_t events_max_;
  const Callback callback_;
  void* const context_;
  int epoll_fd_ = -1;
  // Held so that it can be given up for a moment, when no other descriptor is left.
  int spare_fd_ = -1;
  uv_poll_t poll_ = {};
  uv_check_t check_ = {};
  // Keeps the loop from sleeping while sockets wait in queue_.
  uv_idle_t idle_ = {};
  // How many of those three libuv has yet to close.
  int handles_ = 3;
  // The loop has found some socket ready.
  bool ready_ = false;
  size_t watched_count_ = 0;
  uint64_t deadline_ns_ = 0;
  // How much of input_ and of events_ this iteration has filled.
  size_t used_ = 0;
  size_t count_ = 0;
  // Slots of readable sockets, longest waiting first.
  std::deque<size_t> queue_;
  std::vector<Socket> sockets_;
  std::vector<size_t> listening_slots_;
  std::vector<size_t> free_slots_;
  // They become free when the iteration ends.
  std::vector<size_t> closed_slots_;
};

}  // namespace millrace
