// SPDX-License-Identifier: Apache-2.0

/// Data transfers of one file: vectored, non-blocking, direct and through io_uring. Not exported.
package io.varve.image.storage.io;
