// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.Schedules;
import java.util.function.Consumer;
import java.util.function.Supplier;

/// Runs hooks around an automatic snapshot.
public record HookRunner(Schedules.Hooks hooks, Consumer<String> failures) {
  public static final HookRunner NONE = new HookRunner(Schedules.Hooks.NONE, _ -> {});

  public <T> T around(Schedules.Target target, Supplier<T> snapshot) {
    boolean taken = false;
    try {
      hooks.before(target, failures);
      T result = snapshot.get();
      taken = true;
      return result;
    } finally {
      hooks.after(target, taken, failures);
    }
  }
}
