// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

/// Guest memory that the hypervisor saved and restores at the VM's next start (`virsh
/// managedsave`). While it exists, the contents of the VM's disks must not change.
///
/// @param startCommand the shell command that restores the guest
/// @param discardCommand the shell command that discards the saved memory
public record ManagedSave(String startCommand, String discardCommand) {}
