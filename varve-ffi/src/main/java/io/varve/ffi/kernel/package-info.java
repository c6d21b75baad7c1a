// SPDX-License-Identifier: Apache-2.0

/// The gate into the kernel, and the bare system calls. The module does not export this package.
package io.varve.ffi.kernel;
