// SPDX-License-Identifier: Apache-2.0
package io.varve.server.relay;

import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// A relay stream has ended or was refused. The request may or may not have been carried out.
public final class RelayLostException extends IOException {
  private static final long serialVersionUID = 1L;

  public RelayLostException(String reason, @Nullable Throwable cause) {
    super(reason, cause);
  }
}
