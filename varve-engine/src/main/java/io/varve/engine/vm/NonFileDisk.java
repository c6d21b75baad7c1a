// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

/// A disk of a VM that is neither a regular file on this host nor served by Varve: a block device,
/// or a network, NVMe or vhost-user disk. Varve cannot snapshot it.
///
/// @param device how the VM names it, as in [VmDisk#device()]
/// @param source a description for the user, such as `block device /dev/vg0/data` or `network disk
///   rbd:vms/data`. It contains no credentials
/// @param writable false if the guest can only read it
public record NonFileDisk(String device, String source, boolean writable) {}
