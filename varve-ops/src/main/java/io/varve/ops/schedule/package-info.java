// SPDX-License-Identifier: Apache-2.0
/// Handlers for schedules and upkeep.
package io.varve.ops.schedule;
