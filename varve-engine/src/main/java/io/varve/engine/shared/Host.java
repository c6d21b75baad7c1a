// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import java.util.UUID;

/// A host, as a pool's rows name it.
///
/// @param id stays the same across reboots
/// @param name for messages
public record Host(UUID id, String name) {}
