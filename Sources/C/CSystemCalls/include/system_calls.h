// The system calls and constants that the Swift overlay of glibc does not show, because they are GNU extensions.
//
// All functions return a negative errno on failure.
#pragma once
#include <malloc.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

// Reads from the page cache only: -EAGAIN when the bytes are not in memory, -EOPNOTSUPP where that cannot be asked.
ssize_t martlet_read_cached(int descriptor, void *bytes, size_t count, off_t offset);

// Reserves room for a file without changing its contents.
int martlet_reserve(int descriptor, off_t offset, off_t count);

// Starts bringing a part of a file to the disk, or waits until it is there. An error is told to the first who waits or syncs,
// and to nobody after.
int martlet_write_back(int descriptor, off_t offset, off_t count, int waits);

// Has the system make pages of a mapping writable now, and not when they are first written to. Does nothing where it cannot.
void martlet_populate(void *memory, size_t count);

// Has the system keep what it has read of the program and its libraries in memory, so that no thread waits for a busy disk
// before it can go on. Takes no memory for what has never run. A negative errno where the process may not lock as much.
int martlet_keep_code(void);

// Opens an existing file for writes that bypass the page cache and are durable when they return.
int martlet_open_direct(const char *path);

// Opens an existing file for reads that bypass the page cache.
int martlet_open_direct_read(const char *path);

// Names the calling thread (at most 15 characters).
void martlet_name_thread(const char *name);

// Lets all other threads go before the calling one where there are too few processors.
void martlet_lower_priority(void);

// Catches SIGINT and SIGTERM, and SIGHUP if it is wanted, ignores SIGPIPE; returns the descriptor from which one byte, the
// signal's number, can be read for each that came. To be called once.
int martlet_catch_termination(int catches_hangup);

// How many processors the process may run on; a negative errno when the system does not say.
int martlet_allowed_processors(void);

// Raises the limit of open files as far as the process may; returns the limit.
int64_t martlet_raise_file_limit(void);

// Columns in the high, rows in the low 16 bits; 0 when the descriptor is not a terminal.
uint32_t martlet_window_size(int descriptor);

// Starts a program in a session of its own, so that no terminal's signals reach it: without input, its output and its
// errors behind what the file `log` has, no other descriptor, and signals as they are at the start of a login. Returns
// the process.
pid_t martlet_start_detached(const char *path, char *const arguments[], const char *log);

// Sends a text to the service manager behind a socket: a path, or a name that begins with @ (sd_notify(3)).
int martlet_notify(const char *socket, const char *text);
