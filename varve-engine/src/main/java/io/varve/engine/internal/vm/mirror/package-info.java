// SPDX-License-Identifier: Apache-2.0

/// Pulls the disks that VMs keep outside the pools into mirrors.
package io.varve.engine.internal.vm.mirror;
