// SPDX-License-Identifier: Apache-2.0

/// Pools that the hosts of a cluster share, and which host owns each of their disks.
package io.varve.engine.shared;
