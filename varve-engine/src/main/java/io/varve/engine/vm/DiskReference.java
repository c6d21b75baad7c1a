// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.util.List;

/// A file that a VM opens at a later start.
///
/// @param saved true if its [ManagedSave] names the file, false if its stored definition does
/// @param backingFiles those that are named with it. The VM fails to start once one of them has
///   been merged away
public record DiskReference(VmDisk disk, boolean saved, List<Path> backingFiles) {}
