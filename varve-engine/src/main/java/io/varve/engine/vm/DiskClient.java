// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.List;

/// A VM of this host whose running or stored definition has served disks.
///
/// @param process the ID of its hypervisor's process; 0 if it is not running
public record DiskClient(String name, long process, List<ServedDisk> disks) {}
