// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import org.jspecify.annotations.Nullable;

/// An order was sent and no answer came: whether it was carried out, the image locks tell.
public final class NoAnswerException extends VmException {
  private static final long serialVersionUID = 1L;

  public NoAnswerException(String reason, @Nullable Throwable cause) {
    this(reason, "Check that the VM is still running, then check the disk.", cause);
  }

  public NoAnswerException(String reason, String cure, @Nullable Throwable cause) {
    super(reason, cure, cause);
  }
}
