// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

/// A file that a VM opens at a later start.
///
/// @param saved true if its [ManagedSave] names the file, false if its stored definition does
/// @param listsBackingFiles true if the backing files are named too. The VM then fails to start
///   once one of them has been merged away
public record DiskReference(VmDisk disk, boolean saved, boolean listsBackingFiles) {}
