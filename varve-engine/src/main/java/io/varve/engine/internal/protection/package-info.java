// SPDX-License-Identifier: Apache-2.0

/// Snapshots over time and in other places: schedules, retention, replication, backups and
/// restores. It depends on every part except `admin`.
package io.varve.engine.internal.protection;
