// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.util.List;

/// A file that a VM opens at a later start.
///
/// @param saved true if its [ManagedSave] names the file, false if its stored definition does
/// @param backingFiles those that are named with it. The VM fails to start once one of them has
///   been merged away
/// @param format as which the VM opens the file
/// @param optional the VM also starts without the file
public record DiskReference(
    VmDisk disk, boolean saved, List<Path> backingFiles, String format, boolean optional) {
  public DiskReference(VmDisk disk, boolean saved, List<Path> backingFiles) {
    this(disk, saved, backingFiles, "qcow2", false);
  }
}
