// SPDX-License-Identifier: Apache-2.0

/// Drives plain QEMU through a QMP monitor on a unix socket that only Varve uses.
///
/// ```
/// QmpLink     connects to an address
///   QmpVm     implements the port, with a class for each operation of several steps:
///     QuietSwitch, MemorySwitch, Restart, ChainLook, Mending, MemoryLoad, Plug
///       Preconditions                                   checks before any change
///       LayerSwitch, DriveSwap, GuestFreeze, Migration  the steps
///         BlockNodes, ShortLook, GuestDevices, OwnFiles the inventory
///         DiskSettings, NewNodes, Mark                  what Varve adds to the VM
///           Monitor, GuestAgent                         the two protocols
/// ```
///
/// **Node names.** A layer's qcow2 node is `varve-` and the first eight digits of the layer's id.
/// The suffix `-file` marks its file node, `-b` a backing file that was reopened, and `-top` the
/// filters that were recreated above it. Marker nodes hold no data: see [io.varve.vm.qmp.Mark].
package io.varve.vm.qmp;
