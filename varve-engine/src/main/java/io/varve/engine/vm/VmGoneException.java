// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import org.jspecify.annotations.Nullable;

/// The VM is not running, and has no stored definition that lists its disks.
public final class VmGoneException extends VmException {
  private static final long serialVersionUID = 1L;

  public VmGoneException(String reason, @Nullable Throwable cause) {
    this(reason, "Start the VM.", cause);
  }

  private VmGoneException(String reason, String cure, @Nullable Throwable cause) {
    super(reason, cure, cause);
  }

  /// Returns a copy for a caller that needs the VM's domain.
  public VmGoneException undefined(String name) {
    return new VmGoneException(
        String.valueOf(getMessage()), "Define its domain again: varve vm define " + name, this);
  }

  /// Returns a copy whose fix refers to the VM by its registered name.
  public VmGoneException known(String name) {
    return new VmGoneException(
        String.valueOf(getMessage()),
        "Start the VM, or unregister it: varve vm remove " + name + ".",
        this);
  }
}
