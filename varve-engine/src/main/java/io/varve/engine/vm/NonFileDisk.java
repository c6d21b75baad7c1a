// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

/// A disk of a VM that has no path on this host and is not served by Varve, such as a network, NVMe
/// or vhost-user disk. Varve cannot snapshot it. A block device has a path and may hold a disk of
/// an external pool, so it is a [VmDisk].
///
/// @param device how the VM names it, as in [VmDisk#device()]
/// @param source a description for the user, such as `network disk rbd:vms/data`. It contains no
///   credentials
/// @param writable false if the guest can only read it
public record NonFileDisk(String device, String source, boolean writable) {}
