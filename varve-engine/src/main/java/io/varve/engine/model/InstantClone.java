// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.UUID;

/// A full clone that can be used before its data is copied.
///
/// @param made the new disk, which reads from a snapshot for now
/// @param job the job that flattens it
public record InstantClone(CloneOutcome made, UUID job) {}
