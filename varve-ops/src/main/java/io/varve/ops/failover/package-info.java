// SPDX-License-Identifier: Apache-2.0

/// The cluster's records of VMs and hosts, and the decisions that follow from them.
package io.varve.ops.failover;
