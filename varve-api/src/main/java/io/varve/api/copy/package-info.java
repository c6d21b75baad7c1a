// SPDX-License-Identifier: Apache-2.0
/// Replication of disks to other pools and hosts.
package io.varve.api.copy;
