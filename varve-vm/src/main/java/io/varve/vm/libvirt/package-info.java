// SPDX-License-Identifier: Apache-2.0

/// VMs under libvirt. libvirt owns the monitor of its QEMU, so that every order goes through it.
///
/// ```
/// LibvirtLink          finds the domain of an address (DomainAddress, DomainProcess)
///   LibvirtVm          the port, for one operation
///     Switch           into new layers while it runs (SnapshotXml)
///     Restart          on other layers
///     MemoryStart      from its memory
///     Settling         after an order whose sender has ended
///     StoredDefinition what the next start finds
///       Definition     a domain's XML (DefinedDisk, Xml)
/// Refusal, FileGuard   why libvirt refused, and what helps
/// ```
package io.varve.vm.libvirt;
