// SPDX-License-Identifier: Apache-2.0

/// Memory for copies, and files that users share. For our own modules.
package io.varve.ffi.internal;
