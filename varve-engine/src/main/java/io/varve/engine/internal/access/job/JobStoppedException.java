// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import java.util.concurrent.CancellationException;

/// The running job was paused, cancelled or asked to yield. Its row already has the new state.
final class JobStoppedException extends CancellationException {
  private static final long serialVersionUID = 1L;

  JobStoppedException(String message) {
    super(message);
  }
}
