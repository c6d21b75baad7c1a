// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import org.jspecify.annotations.Nullable;

/// A VM was started while its disks were read as those of a VM that is off.

public final class VmStartedException extends VmException {
  private static final long serialVersionUID = 1L;

  public VmStartedException(String vm, @Nullable Throwable cause) {
    super("'%s' was started while its disks were read".formatted(vm), "Try again.", cause);
  }
}
