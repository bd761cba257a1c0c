// Fault injection for a running process: with `LD_PRELOAD`, these functions replace functions of
// the C library.
//
// The test controls them through a file of 64-bit integers that both sides map. faults.py uses the
// same slot numbers. A slot that is zero changes nothing.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { CLOCK_OFFSET_MS, SYNC_ERROR, WRITE_ERROR, READ_ERROR, SYNC_DELAY_MS, IGNORE_SYNCS, FAIL_READS = 8, FAIL_CLOCK, DROPPED_SENDS, DROPPED_PORTS = 12, DISK_PATH = 16, SLOTS = 32 };

static int64_t no_faults[SLOTS];
static volatile int64_t *slots = no_faults;

__attribute__((constructor)) static void map_slots(void) {
    const char *path = getenv("FAULTS_FILE");
    int file = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (file < 0) return;
    void *mapped = mmap(0, sizeof no_faults, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (mapped != MAP_FAILED) slots = mapped;
    close(file);
}

static __thread int has_received;

ssize_t recv(int fd, void *bytes, size_t size, int flags) {
    ssize_t length = syscall(SYS_recvfrom, fd, bytes, size, flags, NULL, NULL);
    if (length > 0 && slots[FAIL_CLOCK]) slots[FAIL_CLOCK] = 0, has_received = 1;
    return length;
}

// Shifts the wall clock. The monotonic clocks do not change, as when an administrator sets the
// time. FAIL_CLOCK makes one call fail, in the next thread that receives data from a socket.
int clock_gettime(clockid_t clock, struct timespec *time) {
    if (has_received && clock == CLOCK_REALTIME) {
        has_received = 0;
        errno = EINVAL;
        return -1;
    }
    int result = syscall(SYS_clock_gettime, clock, time);
    if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
        int64_t nanoseconds = time->tv_nsec + slots[CLOCK_OFFSET_MS] % 1000 * 1000000;
        time->tv_sec += slots[CLOCK_OFFSET_MS] / 1000;
        if (nanoseconds < 0) time->tv_sec--, nanoseconds += 1000000000;
        if (nanoseconds >= 1000000000) time->tv_sec++, nanoseconds -= 1000000000;
        time->tv_nsec = nanoseconds;
    }
    return result;
}

static int is_container(int file) {
    char link[64], name[4096];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, name, sizeof name);
    return length > 5 && memcmp(name + length - 5, ".data", 5) == 0;
}

// Returns whether disk faults apply to this file: it is a regular file, and its path contains the
// string that starts at slot DISK_PATH.
static int is_affected(int fd) {
    struct stat status;
    if (fstat(fd, &status) || !S_ISREG(status.st_mode)) return 0;
    char link[64], path[4096];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, sizeof path - 1);
    if (length < 0) return 0;
    path[length] = 0;
    return strstr(path, (const char *)&slots[DISK_PATH]) != 0;
}

// Sets errno to the slot's value and returns 1 if the call must fail.
static int fails(int slot, int fd) {
    int error = slots[slot];
    if (!error || !is_affected(fd)) return 0;
    errno = error;
    return 1;
}

static int sync_fails(int fd) {
    int64_t delay = slots[SYNC_DELAY_MS];
    if (delay && is_affected(fd)) nanosleep(&(struct timespec){delay / 1000, delay % 1000 * 1000000}, 0);
    return fails(SYNC_ERROR, fd);
}

// Syncs a file, or only claims to do so, like a disk that loses its cache in a power failure.
static int sync_file(int call, int fd) {
    if (sync_fails(fd)) return -1;
    return slots[IGNORE_SYNCS] && is_affected(fd) ? 0 : syscall(call, fd);
}

int fsync(int fd) { return sync_file(SYS_fsync, fd); }

int fdatasync(int fd) { return sync_file(SYS_fdatasync, fd); }

// Returns whether this is a connection to one of the ports in the slots from DROPPED_PORTS on.
static int is_dropped(int fd) {
    struct sockaddr_in peer;
    socklen_t size = sizeof peer;
    if (!slots[DROPPED_PORTS] || getpeername(fd, (struct sockaddr *)&peer, &size)) return 0;
    for (int slot = DROPPED_PORTS; slot < DISK_PATH; slot++) {
        if (peer.sin_family == AF_INET && ntohs(peer.sin_port) == slots[slot]) {
            __atomic_fetch_add(&slots[DROPPED_SENDS], 1, __ATOMIC_RELAXED);
            return 1;
        }
    }
    return 0;
}

static ssize_t total_size(const struct iovec *parts, size_t count) {
    ssize_t size = 0;
    while (count--) size += parts[count].iov_len;
    return size;
}

ssize_t send(int fd, const void *bytes, size_t size, int flags) {
    return is_dropped(fd) ? (ssize_t)size : syscall(SYS_sendto, fd, bytes, size, flags, NULL, 0);
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags) {
    if (is_dropped(fd)) return total_size(message->msg_iov, message->msg_iovlen);
    return syscall(SYS_sendmsg, fd, message, flags);
}

ssize_t write(int fd, const void *bytes, size_t size) {
    return fails(WRITE_ERROR, fd) ? -1 : syscall(SYS_write, fd, bytes, size);
}

ssize_t writev(int fd, const struct iovec *parts, int count) {
    if (is_dropped(fd)) return total_size(parts, count);
    return fails(WRITE_ERROR, fd) ? -1 : syscall(SYS_writev, fd, parts, count);
}

ssize_t pwrite64(int fd, const void *bytes, size_t size, off64_t at) {
    return fails(WRITE_ERROR, fd) ? -1 : syscall(SYS_pwrite64, fd, bytes, size, at);
}

// FAIL_READS makes reads of container files fail. Reads from the page cache use another system call
// and do not fail.
ssize_t pread64(int fd, void *bytes, size_t size, off64_t at) {
    if (slots[FAIL_READS] && is_container(fd)) {
        errno = EIO;
        return -1;
    }
    return fails(READ_ERROR, fd) ? -1 : syscall(SYS_pread64, fd, bytes, size, at);
}
