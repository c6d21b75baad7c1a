// SPDX-License-Identifier: Apache-2.0
/// Handlers for pools.
package io.varve.ops.pool;
