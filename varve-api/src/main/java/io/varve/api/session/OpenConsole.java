// SPDX-License-Identifier: Apache-2.0
package io.varve.api.session;

import org.jspecify.annotations.Nullable;

/// @param port on loopback; null for any free one, or for the one that is already open
public record OpenConsole(@Nullable Integer port) {}
