// SPDX-License-Identifier: Apache-2.0
/// Pools, their members, settings and space.
package io.varve.api.pool;
