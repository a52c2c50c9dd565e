/*
 * slow-syncs CONTROL PROGRAM ARGUMENTS...
 *
 * Runs the program with its syncs delayed: fsync, fdatasync, and positioned writes to files that were opened with O_DSYNC.
 * It uses seccomp, because Go programs make their system calls without the C library. The program keeps this process's id.
 *
 * While the file CONTROL holds "PREFIX MIN MAX", each sync of a path with that prefix first waits for MIN to MAX milliseconds.
 * Source: seccomp_unotify(2).
 */

#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static const char *control;
static int listener;

static int isSync(const struct seccomp_notif *call) {
  if (call->data.nr == SYS_fsync || call->data.nr == SYS_fdatasync) return 1;
  char name[64];
  snprintf(name, sizeof name, "/proc/%u/fdinfo/%d", call->pid, (int)call->data.args[0]);
  FILE *file = fopen(name, "r");
  if (file == NULL) return 0;
  unsigned flags = 0;
  int count = fscanf(file, "pos: %*d flags: %o", &flags);
  fclose(file);
  return count == 1 && (flags & O_DSYNC) != 0;
}

static long delayMs(const struct seccomp_notif *call) {
  char prefix[4096], name[64], path[4096] = {0};
  long min, max;
  FILE *file = fopen(control, "r");
  if (file == NULL) return 0;
  int count = fscanf(file, "%4095s %ld %ld", prefix, &min, &max);
  fclose(file);
  snprintf(name, sizeof name, "/proc/%u/fd/%d", call->pid, (int)call->data.args[0]);
  if (count != 3 || readlink(name, path, sizeof path - 1) < 0) return 0;
  return strncmp(path, prefix, strlen(prefix)) == 0 && isSync(call) ? min + random() % (max - min + 1) : 0;
}

static void resume(struct seccomp_notif *call) {
  struct seccomp_notif_resp response = {.id = call->id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
  ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
}

struct delayed {
  struct seccomp_notif call;
  long ms;
};

static void *resumeLater(void *argument) {
  struct delayed *delayed = argument;
  nanosleep(&(struct timespec){delayed->ms / 1000, delayed->ms % 1000 * 1000000}, NULL);
  resume(&delayed->call);
  free(delayed);
  return NULL;
}

static void supervise(void) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  srandom(getpid());
  for (;;) {
    struct seccomp_notif call = {0};
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) continue;
    long ms = delayMs(&call);
    if (ms == 0) {
      resume(&call);
      continue;
    }
    struct delayed *delayed = malloc(sizeof *delayed);
    *delayed = (struct delayed){call, ms};
    pthread_t thread;
    if (pthread_create(&thread, NULL, resumeLater, delayed) != 0) abort();
    pthread_detach(thread);
  }
}

#define NOTIFY(number) \
  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF)

int main(int count, char **arguments) {
  if (count < 3) return 2;
  control = arguments[1];
  struct sock_filter filter[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      NOTIFY(SYS_fsync), NOTIFY(SYS_fdatasync), NOTIFY(SYS_pwrite64), NOTIFY(SYS_pwritev),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {sizeof filter / sizeof filter[0], filter};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &program);
  pid_t child = listener < 0 ? -1 : fork();
  if (child == 0) supervise();
  if (child > 0) execvp(arguments[2], arguments + 2);
  perror("slow-syncs");
  return 1;
}
