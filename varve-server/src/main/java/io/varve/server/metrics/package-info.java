// SPDX-License-Identifier: Apache-2.0

/// Metrics in the Prometheus format, and those that only a server has.
package io.varve.server.metrics;
