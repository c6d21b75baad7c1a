// SPDX-License-Identifier: Apache-2.0

/// What Linux has about sockets and the JDK lacks or hides. For the server alone.
///
/// It calls the C library, and links its functions at the first use.
package io.varve.ffi.socket;
