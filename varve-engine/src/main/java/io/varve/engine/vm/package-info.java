// SPDX-License-Identifier: Apache-2.0

/// The port to programs that run disks: QEMU by its monitor, QEMU under libvirt.
///
/// A driver tells such a program two things about Varve's layers and no third: "write into this new
/// layer from now on" and "look at your chain again". All data is moved by Varve's own merges.
///
/// ```
/// VmLink      one for each kind of address; found by ServiceLoader
///   RunningVm one connection, held for one operation
///     InsideSnapshots  its orders for images that keep their snapshots inside
/// ```
package io.varve.engine.vm;
