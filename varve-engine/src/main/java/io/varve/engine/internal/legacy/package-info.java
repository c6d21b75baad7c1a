// SPDX-License-Identifier: Apache-2.0
/// Replays the unflushed writes of a server from before pool format 3, once, during the migration.
/// Nothing else depends on this package; it can go when that migration does.
package io.varve.engine.internal.legacy;
