// Writes a line to the log while the thread that would otherwise write it is waiting for the disk.

#include <fcntl.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <utility>

#include "binding.h"

namespace millrace {
namespace {

struct Alarm {
  std::string log_path, message;
  timer_t timer;
};

// Never freed, because the timer's thread may outlive the destructors of statics.
Alarm* prepared = nullptr;

// The line has the form that src/base/log.ts gives a warning.
void Ring(sigval value) {
  const auto* alarm = static_cast<const Alarm*>(value.sival_ptr);
  timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  tm parts;
  char time[32];
  strftime(time, sizeof time, "%Y-%m-%dT%H:%M:%S", gmtime_r(&now.tv_sec, &parts));
  const bool is_file = !alarm->log_path.empty();
  const int flags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC;
  const int fd = is_file ? open(alarm->log_path.c_str(), flags, 0640) : STDOUT_FILENO;
  if (fd < 0) return;
  dprintf(fd, "%d %s.%03ldZ # %s\n", getpid(), time, now.tv_nsec / 1000000, alarm->message.c_str());
  if (is_file) close(fd);
}

// Call once, before the alarm is set. An empty `log_path` means standard output. Returns 0, or -errno.
int PrepareStallAlarm(std::string log_path, std::string message) {
  if (prepared != nullptr) return -EEXIST;
  auto* alarm = new Alarm{std::move(log_path), std::move(message), {}};
  sigevent event{};
  event.sigev_notify = SIGEV_THREAD;
  event.sigev_notify_function = Ring;
  event.sigev_value.sival_ptr = alarm;
  if (timer_create(CLOCK_MONOTONIC, &event, &alarm->timer) != 0) {
    const int error = errno;
    delete alarm;
    return -error;
  }
  prepared = alarm;
  return 0;
}

// The message is logged as a warning after `ms`, unless this is called again before. 0 turns the alarm off.
void SetStallAlarm(int64_t ms) {
  if (prepared == nullptr) return;
  const itimerspec once{{0, 0}, {static_cast<time_t>(ms / 1000), static_cast<long>(ms % 1000 * 1000000)}};
  timer_settime(prepared->timer, 0, &once, nullptr);
}

const Exports kExports = {{"prepareStallAlarm", Bind<PrepareStallAlarm>}, {"setStallAlarm", Bind<SetStallAlarm>}};

}  // namespace
}  // namespace millrace
