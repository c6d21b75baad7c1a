// SPDX-License-Identifier: Apache-2.0

/// Forwards the requests of a `BlockDevice` to another host over a byte stream.
package io.varve.server.relay;
