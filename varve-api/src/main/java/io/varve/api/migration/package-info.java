// SPDX-License-Identifier: Apache-2.0

/// Live migration of VMs between the hosts of a cluster, and host maintenance.
package io.varve.api.migration;
