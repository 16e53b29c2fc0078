/*
 * Loaded with LD_PRELOAD into a process that writes to a store. It records all writes and syncs of the data file, in
 * the order in which they ended, and the lines of the journal, which show what was acknowledged when.
 *
 * A record has a header of five numbers of 8 bytes (kind, flag, inode, offset, length), and the written bytes. A lock
 * is held during each call and its record, so that their order is the same.
 *
 * Environment variables: RECORD is the path of the record, RECORD_DATA that of the data file, which can be created in
 * another folder and renamed later, and RECORD_JOURNAL that of the journal.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <unistd.h>

enum kind { WRITTEN = 1, SYNCED = 2, CUT = 3, JOURNALED = 4, FOLDER_SYNCED = 5, NAMED = 6 };
enum role { NONE = 0, DATA, DATA_DURABLE, JOURNAL, FOLDER };

#define MANY 4096
static char roles[MANY];
static ino_t inodes[MANY];
static int record = -1;
static char data_path[PATH_MAX], folder_path[PATH_MAX], journal_path[PATH_MAX];
static pthread_mutex_t one = PTHREAD_MUTEX_INITIALIZER;

/* The original function that this library overrides. */
#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

__attribute__((constructor)) static void begin(void)
{
    const char *path = getenv("RECORD"), *data = getenv("RECORD_DATA"), *journal = getenv("RECORD_JOURNAL");
    if (!path || !data || !journal)
        return;
    record = (int)syscall(SYS_openat, AT_FDCWD, path, O_WRONLY | O_CREAT | O_APPEND, 0600);
    strncpy(data_path, data, PATH_MAX - 1);
    strncpy(folder_path, data, PATH_MAX - 1);
    *strrchr(folder_path, '/') = 0;
    strncpy(journal_path, journal, PATH_MAX - 1);
}

static void put(const void *bytes, size_t length)
{
    while (length) {
        ssize_t put = syscall(SYS_write, record, bytes, length);
        if (put <= 0)
            abort();
        bytes = (const char *)bytes + put;
        length -= (size_t)put;
    }
}

static void note(uint64_t kind, uint64_t flag, uint64_t inode, uint64_t offset, uint64_t length)
{
    uint64_t head[5] = { kind, flag, inode, offset, length };
    put(head, sizeof head);
}

static enum role role_of(int file) { return record >= 0 && file >= 0 && file < MANY ? roles[file] : NONE; }

/* Whether a path is the data file, or a new one below the same folder that will replace it. */
static int is_data(const char *whole)
{
    size_t length = strlen(folder_path);
    const char *name = strrchr(whole, '/');
    return !strncmp(whole, folder_path, length) && whole[length] == '/' && !strcmp(name, strrchr(data_path, '/'));
}

static void named(const char *path)
{
    char whole[PATH_MAX];
    struct stat found;
    if (record >= 0 && realpath(path, whole) && !strcmp(whole, data_path) && !stat(whole, &found))
        note(NAMED, 0, found.st_ino, 0, 0);
}

static void opened(int file, const char *path, int flags)
{
    char whole[PATH_MAX];
    struct stat found;
    if (record < 0 || file < 0 || file >= MANY)
        return;
    roles[file] = NONE;
    if (!realpath(path, whole) || fstat(file, &found))
        return;
    inodes[file] = found.st_ino;
    if (!strcmp(whole, journal_path))
        roles[file] = JOURNAL;
    else if (!strcmp(whole, folder_path))
        roles[file] = FOLDER;
    else if (is_data(whole))
        roles[file] = flags & O_DSYNC ? DATA_DURABLE : DATA;
    if (flags & O_CREAT)
        named(path);
}

static void wrote(int file, enum role role, off_t offset, const struct iovec *parts, int number, ssize_t length)
{
    if (length <= 0)
        return;
    if (role == JOURNAL)
        note(JOURNALED, 0, 0, 0, (uint64_t)length);
    else
        note(WRITTEN, role == DATA_DURABLE, inodes[file], (uint64_t)offset, (uint64_t)length);
    for (int part = 0; part < number && length > 0; part++) {
        size_t some = parts[part].iov_len < (size_t)length ? parts[part].iov_len : (size_t)length;
        put(parts[part].iov_base, some);
        length -= (ssize_t)some;
    }
}

#define OPEN(name, declared, given) \
    int name declared \
    { \
        va_list rest; \
        va_start(rest, flags); \
        mode_t mode = flags & (O_CREAT | __O_TMPFILE) ? va_arg(rest, mode_t) : 0; \
        va_end(rest); \
        int file = REAL(name) given; \
        opened(file, path, flags); \
        return file; \
    }
OPEN(open, (const char *path, int flags, ...), (path, flags, mode))
OPEN(open64, (const char *path, int flags, ...), (path, flags, mode))
OPEN(openat, (int folder, const char *path, int flags, ...), (folder, path, flags, mode))
OPEN(openat64, (int folder, const char *path, int flags, ...), (folder, path, flags, mode))

int close(int file)
{
    if (file >= 0 && file < MANY) roles[file] = NONE;
    return REAL(close)(file);
}

/* Make the original call, and record it if the file has a matching role. */
#define RECORDED(type, name, declared, given, matters, record) \
    type name declared \
    { \
        enum role role = role_of(file); \
        if (!(matters)) return REAL(name) given; \
        pthread_mutex_lock(&one); \
        type done = REAL(name) given; \
        record; \
        pthread_mutex_unlock(&one); \
        return done; \
    }

#define WRITE(name, declared, given, offset, parts, number) \
    RECORDED(ssize_t, name, declared, given, role, wrote(file, role, offset, parts, number, done))
#define BYTES &(struct iovec){ (void *)bytes, length }
#define BEHIND (lseek(file, 0, SEEK_CUR) - done)
WRITE(pwrite, (int file, const void *bytes, size_t length, off_t at), (file, bytes, length, at), at, (BYTES), 1)
WRITE(pwrite64, (int file, const void *bytes, size_t length, off64_t at), (file, bytes, length, at), at, (BYTES), 1)
WRITE(pwritev, (int file, const struct iovec *parts, int number, off_t at), (file, parts, number, at), at, parts, number)
WRITE(pwritev64, (int file, const struct iovec *parts, int number, off64_t at), (file, parts, number, at), at, parts, number)
WRITE(writev, (int file, const struct iovec *parts, int number), (file, parts, number), BEHIND, parts, number)
WRITE(write, (int file, const void *bytes, size_t length), (file, bytes, length), BEHIND, (BYTES), 1)

#define SYNC(name) \
    RECORDED(int, name, (int file), (file), role && role != JOURNAL, \
             if (!done) note(role == FOLDER ? FOLDER_SYNCED : SYNCED, 0, inodes[file], 0, 0))
SYNC(fsync)
SYNC(fdatasync)

#define CUT_AT(name, type) \
    RECORDED(int, name, (int file, type length), (file, length), role == DATA || role == DATA_DURABLE, \
             if (!done) note(CUT, 0, inodes[file], (uint64_t)length, 0))
CUT_AT(ftruncate, off_t)
CUT_AT(ftruncate64, off64_t)

int rename(const char *old, const char *new)
{
    pthread_mutex_lock(&one);
    int failed = REAL(rename)(old, new);
    if (!failed) named(new);
    pthread_mutex_unlock(&one);
    return failed;
}

/* Writes through a memory map cannot be recorded, so a process that uses one is aborted. */
int msync(void *address, size_t length, int flags)
{
    if (record >= 0)
        abort();
    return REAL(msync)(address, length, flags);
}
