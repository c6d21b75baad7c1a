// SPDX-License-Identifier: Apache-2.0

/// Measurements of pools, disks, schedules, replicas and jobs, for monitoring.
package io.varve.api.metrics;
