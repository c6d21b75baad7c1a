// SPDX-License-Identifier: Apache-2.0

/// Communication with other processes through descriptors: Unix sockets that pass them, eventfds
/// and shared memory. A descriptor from another process is untrusted.
package io.varve.ffi.ipc;
