// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.system;

import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;

/// Reads the parts of a summary. A part that fails is left out with a warning, so that one damaged
/// pool does not hide the others.
final class Gaps {
  private final Consumer<String> warnings;
  private boolean any;

  Gaps(Consumer<String> warnings) {
    this.warnings = warnings;
  }

  /// Returns `otherwise` if the engine cannot answer.
  <T> T attempt(String what, Supplier<T> query, T otherwise) {
    try {
      return query.get();
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      add(what, e.reason());
      return otherwise;
    }
  }

  <T> List<T> list(String what, Supplier<List<T>> query) {
    return attempt(what, query, List.of());
  }

  void add(String what, String reason) {
    any = true;
    warnings.accept("cannot read %s: %s".formatted(what, reason));
  }

  boolean any() {
    return any;
  }
}
