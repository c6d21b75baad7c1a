// SPDX-License-Identifier: Apache-2.0
package io.varve.api.run;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Something that a run has reported.")
public record RunMessage(
    Level level,
    String text,
    @Doc("The fix, if one is known.") @Nullable String cure,
    @Doc("For an error: the destination, if it concerns only that.") @Nullable String destination) {
  public enum Level {
    ERROR,
    WARNING,
    NOTE
  }
}
