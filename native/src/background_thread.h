// A thread that lasts as long as the process, and leaves all signals to others.
#pragma once

#include <pthread.h>
#include <signal.h>

namespace millrace {

// False when the system gives none. What `body` uses must outlive the destructors of statics.
inline bool StartBackgroundThread(void* (*body)(void*), void* data) {
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  pthread_t thread;
  const bool started = pthread_create(&thread, nullptr, body, data) == 0;
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (started) pthread_detach(thread);
  return started;
}

}  // namespace millrace
