// SPDX-License-Identifier: Apache-2.0

/// Opens chains and merge ranges, and coordinates open chains with merges.
package io.varve.engine.internal.access.open;
