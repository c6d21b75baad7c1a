// SPDX-License-Identifier: Apache-2.0

/// Scheduled snapshots, retention and expiry. Snapshots are taken and deleted through the engine's
/// services.
@org.jspecify.annotations.NullMarked
package io.varve.engine.internal.protection.schedule;
