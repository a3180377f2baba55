// A system header comes first: liburing defines _GNU_SOURCE, with which the C library's types would differ from Swift's.
#include <sys/eventfd.h>

#include <liburing.h>
