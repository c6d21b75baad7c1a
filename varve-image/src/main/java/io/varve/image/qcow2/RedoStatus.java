// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import org.jspecify.annotations.Nullable;

/// The outcome of redo log handling when a layer was opened; see [RedoLogs].
///
/// @param replayed records that a killed writer had left. A read-only layer has applied them in
///   memory only, and they are still pending
/// @param writeThrough why the layer commits each index change instead of logging it; null if it
///   has a log, or none was requested
public record RedoStatus(int replayed, @Nullable String writeThrough) {}
