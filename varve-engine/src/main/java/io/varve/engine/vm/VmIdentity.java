// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

/// Identifies a VM across renames.
///
/// @param id never changes; [VmLink#beside] accepts it in place of a name
/// @param name the VM's current name in its hypervisor
public record VmIdentity(String id, String name) {}
