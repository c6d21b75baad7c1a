// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.engine.text.Names;
import io.varve.engine.view.DiskPlacement;
import io.varve.ops.OperationContext;
import io.varve.ops.StorageDriver;

/// Chooses the [StorageDriver] of a VM.
public final class StorageDrivers {
  private StorageDrivers() {}

  public static StorageDriver of(String vm, OperationContext context) {
    DiskPlacement placement =
        Names.isValid(vm) ? context.internals().mirrors().placement(vm) : DiskPlacement.ADOPTED;
    return switch (placement) {
      case ADOPTED -> new AdoptedStorage(vm, context);
      case MIRRORED -> new MirroredStorage(vm, context);
      case DIRECT -> new DirectStorage(vm, context);
    };
  }
}
