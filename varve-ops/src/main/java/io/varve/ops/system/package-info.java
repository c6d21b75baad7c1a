// SPDX-License-Identifier: Apache-2.0
/// Handlers for the version, the health check and the overview.
package io.varve.ops.system;
