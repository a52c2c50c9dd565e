/*
 * A FUSE file system that covers a directory and passes everything on to it, except reads of one sector. The kernel
 * then behaves as with a failing disk: read(2) gives EIO, and a mapping gives SIGBUS. A preloaded library cannot do that.
 *
 *   bad-sector DIRECTORY CONTROL      CONTROL is empty, or holds "INODE OFFSET"
 */
#define FUSE_USE_VERSION 31
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fuse.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

typedef struct fuse_file_info file;
static int root;
static const char *control;

static const char *below(const char *path) { return path[1] ? path + 1 : "."; }
static int result(long value) { return value < 0 ? -errno : value; }

static int is_bad(int fd, off_t offset, size_t size) {
  unsigned long inode = 0;
  long at = 0;
  struct stat facts;
  FILE *text = fopen(control, "r");
  int fields = text ? fscanf(text, "%lu %ld", &inode, &at) : 0;
  if (text) fclose(text);
  return fields == 2 && fstat(fd, &facts) == 0 && facts.st_ino == inode && at >= offset && at < offset + (off_t)size;
}

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config) {
  config->use_ino = config->hard_remove = 1;
  puts("mounted");
  fflush(stdout);
  return NULL;
}
static int on_getattr(const char *path, struct stat *facts, file *f) {
  return result(f ? fstat(f->fh, facts) : fstatat(root, below(path), facts, 0));
}
static int on_create(const char *path, mode_t mode, file *f) {
  int fd = openat(root, below(path), f->flags & ~O_DIRECT, mode);
  f->fh = fd;
  return fd < 0 ? -errno : 0;
}
static int on_open(const char *path, file *f) { return on_create(path, 0, f); }
static int on_release(const char *path, file *f) { return result(close(f->fh)); }
static int on_read(const char *path, char *into, size_t size, off_t offset, file *f) {
  return is_bad(f->fh, offset, size) ? -EIO : result(pread(f->fh, into, size, offset));
}
static int on_write(const char *path, const char *bytes, size_t size, off_t offset, file *f) {
  return result(pwrite(f->fh, bytes, size, offset));
}
static int on_truncate(const char *path, off_t size, file *f) { return f ? result(ftruncate(f->fh, size)) : -ENOSYS; }
static int on_mkdir(const char *path, mode_t mode) { return result(mkdirat(root, below(path), mode)); }
static int on_unlink(const char *path) { return result(unlinkat(root, below(path), 0)); }
static int on_rmdir(const char *path) { return result(unlinkat(root, below(path), AT_REMOVEDIR)); }
static int on_rename(const char *from, const char *to, unsigned flags) {
  return result(renameat2(root, below(from), root, below(to), flags));
}
static int on_statfs(const char *path, struct statvfs *facts) { return result(fstatvfs(root, facts)); }
static int on_readdir(const char *path, void *list, fuse_fill_dir_t add, off_t offset, file *f,
                      enum fuse_readdir_flags flags) {
  DIR *directory = path ? fdopendir(openat(root, below(path), O_RDONLY)) : NULL;
  if (!directory) return -ENOENT;
  for (struct dirent *entry; (entry = readdir(directory));) add(list, entry->d_name, NULL, 0, 0);
  return result(closedir(directory));
}

int main(int count, char **given) {
  static const struct fuse_operations operations = {
      .init = on_init,       .getattr = on_getattr, .create = on_create, .open = on_open,         .release = on_release,
      .read = on_read,       .write = on_write,     .mkdir = on_mkdir,   .truncate = on_truncate, .unlink = on_unlink,
      .readdir = on_readdir, .rename = on_rename,   .statfs = on_statfs, .rmdir = on_rmdir,
  };
  if (count != 3 || (root = open(given[1], O_RDONLY)) < 0) return 2;
  control = given[2];
  /* SIGTERM unmounts, so a test that is killed leaves no mount behind. */
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  char *arguments[] = {given[0], "-f", "-s", given[1]};
  return fuse_main(4, arguments, &operations, NULL);
}
