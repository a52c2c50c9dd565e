// Serves one file through FUSE and delays each read of it, for a loop device to use as a slow disk (slow-disk.ts).
// Reads overlap, as on a network volume. It speaks the kernel's protocol itself, so that it needs no library.
//
//   slow-reads IMAGE MOUNT_POINT DELAY_MICROSECONDS
//
// The mount point is a file. The program returns once it has mounted, and a child serves until the file is unmounted.

#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

enum { thread_count = 64, page_bytes = 4096, transfer_bytes_max = 1 << 20 };

static int device, image, delay_us;

// A negative size is a failure, with errno set.
static void reply(const struct fuse_in_header *request, void *body, ssize_t size) {
  struct fuse_out_header header = {.unique = request->unique, .error = size < 0 ? -errno : 0};
  struct iovec parts[] = {{&header, sizeof header}, {body, size < 0 ? 0 : size}};
  header.len = sizeof header + parts[1].iov_len;
  // ENOENT means that the request was withdrawn.
  if (writev(device, parts, 2) < 0 && errno != ENOENT && errno != ENODEV) err(1, "reply");
}

static void handle(const struct fuse_in_header *request, char *data) {
  const void *arguments = request + 1;
  switch (request->opcode) {
  case FUSE_INIT: {
    struct fuse_init_out out = {
        .major = FUSE_KERNEL_VERSION,
        .minor = FUSE_KERNEL_MINOR_VERSION,
        .flags = FUSE_ASYNC_READ | FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
        .max_background = thread_count,
        .congestion_threshold = thread_count,
        .max_write = transfer_bytes_max,
        .max_pages = transfer_bytes_max / page_bytes,
    };
    return reply(request, &out, sizeof out);
  }
  case FUSE_GETATTR: {
    struct fuse_attr_out out = {.attr_valid = 86400, .attr = {.ino = 1, .mode = S_IFREG | 0600, .nlink = 1}};
    out.attr.size = lseek(image, 0, SEEK_END);
    return reply(request, &out, sizeof out);
  }
  case FUSE_OPEN:
    return reply(request, &(struct fuse_open_out){0}, sizeof(struct fuse_open_out));
  case FUSE_READ: {
    const struct fuse_read_in *in = arguments;
    usleep(delay_us);
    return reply(request, data, pread(image, data, in->size, in->offset));
  }
  case FUSE_WRITE: {
    const struct fuse_write_in *in = arguments;
    ssize_t written = pwrite(image, data, in->size, in->offset);
    struct fuse_write_out out = {.size = written};
    return reply(request, &out, written < 0 ? -1 : (ssize_t)sizeof out);
  }
  case FUSE_FSYNC:
    return reply(request, NULL, fdatasync(image));
  case FUSE_FORGET:
  case FUSE_BATCH_FORGET:
  case FUSE_INTERRUPT:
    return;
  default:
    errno = ENOSYS;
    return reply(request, NULL, -1);
  }
}

static void *serve(void *unused) {
  // The data of a write follows its headers, and must begin on a page for O_DIRECT.
  const size_t header_bytes = sizeof(struct fuse_in_header) + sizeof(struct fuse_write_in);
  char *data = (char *)aligned_alloc(page_bytes, page_bytes + transfer_bytes_max) + page_bytes;
  void *request = data - header_bytes;
  for (;;) {
    if (read(device, request, header_bytes + transfer_bytes_max) > 0) handle(request, data);
    else if (errno == ENODEV) exit(0);
    else if (errno != EINTR && errno != ENOENT) err(1, "/dev/fuse");
  }
  return unused;
}

int main(int argc, char **argv) {
  if (argc != 4) errx(2, "usage: slow-reads IMAGE MOUNT_POINT DELAY_MICROSECONDS");
  delay_us = atoi(argv[3]);
  // Without O_DIRECT the page cache would hold everything twice.
  if ((image = open(argv[1], O_RDWR | O_DIRECT)) < 0) err(1, "%s", argv[1]);
  if ((device = open("/dev/fuse", O_RDWR)) < 0) err(1, "/dev/fuse");
  char options[100];
  snprintf(options, sizeof options, "fd=%d,rootmode=%o,user_id=%d,group_id=%d,allow_other", device, S_IFREG, getuid(), getgid());
  if (mount("slow-reads", argv[2], "fuse", MS_NOSUID | MS_NODEV, options) < 0) err(1, "mount %s", argv[2]);
  // In a session of its own it outlives a Ctrl-C, and so can serve the writes of the unmount.
  if (daemon(0, 0) < 0) err(1, "daemon");
  for (int i = 1; i < thread_count; i++) pthread_create(&(pthread_t){0}, NULL, serve, NULL);
  serve(NULL);
}
