// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.integrity;

import java.util.List;

/// The outcome of a repair.
///
/// @param repaired as it was before the repair
/// @param remaining what is still damaged
/// @param obstacles the reasons, if known
public record RepairResult(List<Damage> repaired, List<Damage> remaining, List<String> obstacles) {}
