#define _GNU_SOURCE
#include "system_calls.h"

#include <sched.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <linux/magic.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stddef.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/vfs.h>
#include <unistd.h>

ssize_t martlet_read_cached(int descriptor, void *bytes, size_t count, off_t offset) {
    struct iovec part = {.iov_base = bytes, .iov_len = count};
    ssize_t result;
    do {
        result = preadv2(descriptor, &part, 1, offset, RWF_NOWAIT);
    } while (result < 0 && errno == EINTR);
    if (result < 0 && errno == EOPNOTSUPP) {
        // tmpfs does not support the flag, but all of its files are in memory.
        struct statfs system;
        if (fstatfs(descriptor, &system) != 0 || system.f_type != TMPFS_MAGIC) return -EOPNOTSUPP;
        result = pread(descriptor, bytes, count, offset);
    }
    return result < 0 ? -errno : result;
}

int martlet_reserve(int descriptor, off_t offset, off_t count) {
    int result;
    do {
        result = fallocate(descriptor, 0, offset, count);
    } while (result < 0 && errno == EINTR);
    return result < 0 ? -errno : 0;
}

int martlet_write_back(int descriptor, off_t offset, off_t count, int waits) {
    unsigned int flags = SYNC_FILE_RANGE_WRITE;
    if (waits) flags |= SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WAIT_AFTER;
    int result;
    do {
        result = sync_file_range(descriptor, offset, count, flags);
    } while (result < 0 && errno == EINTR);
    if (result == 0) return 0;
    // Where a file system does not have it, the next sync does it all.
    return errno == ENOSYS || errno == EINVAL || errno == ESPIPE ? 0 : -errno;
}

void martlet_populate(void *memory, size_t count) {
    // Each page that was written to the disk costs a fault at the next store: better one for 2 MiB than 512. Where the file
    // system has no such pages nothing changes.
    if (count >= 2 << 20) madvise(memory, count, MADV_HUGEPAGE);
#ifdef MADV_POPULATE_WRITE
    // Piece by piece, since others who change mappings wait for each.
    for (size_t done = 0; done < count; done += 1 << 20) {
        size_t left = count - done;
        if (madvise((char *)memory + done, left < 1 << 20 ? left : 1 << 20, MADV_POPULATE_WRITE) != 0) return;
    }
#endif
}

#ifdef MLOCK_ONFAULT
static int keep_code(struct dl_phdr_info *object, size_t size, void *result) {
    (void)size;
    uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    for (int index = 0; index < object->dlpi_phnum; index++) {
        const ElfW(Phdr) *part = &object->dlpi_phdr[index];
        if (part->p_type != PT_LOAD || (part->p_flags & PF_W) || part->p_memsz == 0) continue;
        uintptr_t start = (object->dlpi_addr + part->p_vaddr) & ~(page - 1);
        uintptr_t end = object->dlpi_addr + part->p_vaddr + part->p_memsz;
        if (mlock2((void *)start, end - start, MLOCK_ONFAULT) != 0) *(int *)result = -errno;
    }
    return 0;
}
#endif

int martlet_keep_code(void) {
    int result = 0;
#ifdef MLOCK_ONFAULT
    dl_iterate_phdr(keep_code, &result);
#endif
    return result;
}

int martlet_open_direct(const char *path) {
    int descriptor = open(path, O_RDWR | O_CLOEXEC | O_DIRECT | O_DSYNC);
    return descriptor < 0 ? -errno : descriptor;
}

int martlet_open_direct_read(const char *path) {
    int descriptor = open(path, O_RDONLY | O_CLOEXEC | O_DIRECT);
    return descriptor < 0 ? -errno : descriptor;
}

void martlet_name_thread(const char *name) {
    pthread_setname_np(pthread_self(), name);
}

void martlet_lower_priority(void) {
    // In Linux this is of one thread. Where it is refused the thread is as all others.
    // Five steps leave it a quarter of a core that a shard keeps busy. With much less, logins would time out under load.
    id_t thread = (id_t)syscall(SYS_gettid);
    setpriority(PRIO_PROCESS, thread, getpriority(PRIO_PROCESS, thread) + 5);
}

static volatile int termination_write_end = -1;

static void note_termination(int signal_number) {
    int saved = errno;
    unsigned char byte = (unsigned char)signal_number;
    // The pipe does not block; when it is full, enough signals are already waiting.
    ssize_t ignored = write(termination_write_end, &byte, 1);
    (void)ignored;
    errno = saved;
}

int martlet_catch_termination(int catches_hangup) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0) return -errno;
    fcntl(ends[1], F_SETFL, O_NONBLOCK);
    termination_write_end = ends[1];
    struct sigaction action;
    memset(&action, 0, sizeof action);
    action.sa_handler = note_termination;
    action.sa_flags = SA_RESTART;
    sigemptyset(&action.sa_mask);
    if (sigaction(SIGINT, &action, NULL) < 0 || sigaction(SIGTERM, &action, NULL) < 0) return -errno;
    if (catches_hangup && sigaction(SIGHUP, &action, NULL) < 0) return -errno;
    signal(SIGPIPE, SIG_IGN);
    return ends[0];
}

int martlet_allowed_processors(void) {
    // The kernel wants room for all processors that it knows, of which there may be more than a cpu_set_t has.
    for (int count = CPU_SETSIZE; count <= 1 << 20; count *= 4) {
        cpu_set_t *allowed = CPU_ALLOC(count);
        if (allowed == NULL) return -ENOMEM;
        size_t size = CPU_ALLOC_SIZE(count);
        int result = sched_getaffinity(0, size, allowed) < 0 ? -errno : CPU_COUNT_S(size, allowed);
        CPU_FREE(allowed);
        if (result != -EINVAL) return result;
    }
    return -EINVAL;
}

int64_t martlet_raise_file_limit(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) < 0) return -errno;
    if (limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        if (setrlimit(RLIMIT_NOFILE, &limit) < 0) return -errno;
    }
    return limit.rlim_cur > INT64_MAX ? INT64_MAX : (int64_t)limit.rlim_cur;
}

uint32_t martlet_window_size(int descriptor) {
    struct winsize size;
    if (ioctl(descriptor, TIOCGWINSZ, &size) < 0) return 0;
    return (uint32_t)size.ws_col << 16 | size.ws_row;
}

pid_t martlet_start_detached(const char *path, char *const arguments[], const char *log) {
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;
    pid_t process = -1;
    int result = posix_spawn_file_actions_init(&files);
    if (result != 0) return -result;
    result = posix_spawnattr_init(&attributes);
    if (result != 0) {
        posix_spawn_file_actions_destroy(&files);
        return -result;
    }
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    result = posix_spawn_file_actions_addopen(&files, 0, "/dev/null", O_RDONLY, 0);
    if (result == 0) result = posix_spawn_file_actions_addopen(&files, 1, log, O_WRONLY | O_CREAT | O_APPEND, 0644);
    if (result == 0) result = posix_spawn_file_actions_adddup2(&files, 1, 2);
    if (result == 0) result = posix_spawn_file_actions_addclosefrom_np(&files, 3);
    if (result == 0) result = posix_spawn(&process, path, &files, &attributes, arguments, environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    return result == 0 ? process : -result;
}

int martlet_notify(const char *name, const char *text) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t length = strlen(name);
    if (length == 0 || length >= sizeof address.sun_path || (name[0] != '/' && name[0] != '@')) return -EINVAL;
    memcpy(address.sun_path, name, length);
    if (name[0] == '@') address.sun_path[0] = 0;
    int descriptor = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (descriptor < 0) return -errno;
    ssize_t sent = sendto(descriptor, text, strlen(text), MSG_NOSIGNAL, (struct sockaddr *)&address,
                          (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length));
    int result = sent < 0 ? -errno : 0;
    close(descriptor);
    return result;
}
