// SPDX-License-Identifier: Apache-2.0

/// Asynchronous file I/O through io_uring, and waiting for it.
package io.varve.ffi.aio;
