// Package inhibitor takes inhibitor locks from logind, on Linux.
//
// A lock is a file descriptor in a D-Bus reply. godbus does not close the descriptors of a reply whose call was cancelled, or
// whose connection was closed while it was being read, so the lock would be held until the process ends. This package does
// neither. Each request has its own socket, and is ended by shutting down the socket's receiving side: a reply that has
// arrived is still read in full, and the kernel refuses a later one.
package inhibitor
