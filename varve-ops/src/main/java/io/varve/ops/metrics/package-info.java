// SPDX-License-Identifier: Apache-2.0

/// Collects the metrics that an administrator can alert on.
package io.varve.ops.metrics;
