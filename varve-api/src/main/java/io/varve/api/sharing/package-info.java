// SPDX-License-Identifier: Apache-2.0

/// Pools that the hosts of a cluster share, and what those hosts ask of each other about them.
package io.varve.api.sharing;
