// SPDX-License-Identifier: Apache-2.0
/// Snapshot schedules, retention, and the upkeep that applies them.
package io.varve.api.schedule;
