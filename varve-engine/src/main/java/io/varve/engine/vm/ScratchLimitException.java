// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

/// The guest has overwritten more data during a reading than its scratch files may hold.
public final class ScratchLimitException extends VmException {

  private static final long serialVersionUID = 1L;

  public ScratchLimitException(String reason, String cure) {
    super(reason, cure);
  }
}
