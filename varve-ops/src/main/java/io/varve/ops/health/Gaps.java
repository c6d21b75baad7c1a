// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.ops.Problems;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// Reads the parts of a summary. A part that fails is recorded and left out, so that one damaged
/// pool does not hide the others.
public final class Gaps {
  /// @param part such as `disks`; the metrics use it as the name of a collector
  /// @param pool null if it is not a part of one pool
  /// @param code see [io.varve.engine.model.FailureCause#problem]
  public record Gap(String part, @Nullable String pool, String code, String reason, String cure) {}

  private final List<Gap> all = new ArrayList<>();

  /// Returns `otherwise` if the query fails.
  public <T> T attempt(String part, @Nullable String pool, Supplier<T> query, T otherwise) {
    try {
      return query.get();
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException | ApiException | UncheckedIOException e) {
      Problem problem = Problems.of(e);
      add(
          part,
          pool,
          problem.code(),
          problem.detail(),
          Objects.requireNonNullElse(problem.cure(), ""));
      return otherwise;
    }
  }

  public <T> List<T> list(String part, Supplier<List<T>> query) {
    return attempt(part, null, query, List.of());
  }

  void add(String part, @Nullable String pool, String code, String reason, String cure) {
    all.add(new Gap(part, pool, code, reason, cure));
  }

  void add(Gap gap) {
    all.add(gap);
  }

  public List<Gap> all() {
    return List.copyOf(all);
  }
}
