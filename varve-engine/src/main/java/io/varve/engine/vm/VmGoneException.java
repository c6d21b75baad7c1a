// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import org.jspecify.annotations.Nullable;

/// The VM does not run, and nothing else tells of its disks.
public final class VmGoneException extends VmException {
  private static final long serialVersionUID = 1L;

  public VmGoneException(String reason, @Nullable Throwable cause) {
    this(reason, "Start the VM.", cause);
  }

  private VmGoneException(String reason, String cure, @Nullable Throwable cause) {
    super(reason, cure, cause);
  }

  /// The same of a VM that is known under this name.
  public VmGoneException known(String name) {
    return new VmGoneException(
        String.valueOf(getMessage()),
        "Start the VM, or unregister it: varve vm remove " + name + ".",
        this);
  }
}
