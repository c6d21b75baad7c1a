// SPDX-License-Identifier: Apache-2.0

/// What Linux has about sockets and the JDK hides. For the server alone.
///
/// It calls the C library, because the gate of [io.varve.ffi] is private to that package. The
/// functions are linked at the first use.
package io.varve.ffi.socket;
