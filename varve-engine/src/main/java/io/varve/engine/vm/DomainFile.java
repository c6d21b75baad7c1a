// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

/// A drive in the stored definition of any VM of a hypervisor.
public record DomainFile(VmIdentity vm, DiskReference reference) {}
