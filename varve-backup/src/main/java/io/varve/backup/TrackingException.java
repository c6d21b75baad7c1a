// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

/// A chunk that counted as unchanged has other contents.
public final class TrackingException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  TrackingException(String device, long offset) {
    super("the change tracking missed a write to %s at offset %d".formatted(device, offset));
  }
}
