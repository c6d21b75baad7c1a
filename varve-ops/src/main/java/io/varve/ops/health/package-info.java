// SPDX-License-Identifier: Apache-2.0
/// The checks whose findings status, doctor, upkeep, the console, the metrics and the hooks report.
package io.varve.ops.health;
