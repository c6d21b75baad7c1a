// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.recovery;

import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// What the boot tests of this host show about one VM. Retention spares backups by it.
///
/// @param failed the names of the snapshots that did not boot
/// @param passed when each of its periodic tests last passed
public record BootEvidence(Set<String> failed, Set<Instant> passed) {
  public static final BootEvidence NONE = new BootEvidence(Set.of(), Set.of());

  /// @param repository also count the tests of its backups; null for none
  public static BootEvidence of(Verifications tests, String vm, @Nullable String repository) {
    Set<String> failed = new HashSet<>();
    for (Verifications.Result result : tests.results()) {
      if (result.vm().equals(vm) && !result.passed()) {
        failed.add(result.snapshot());
      }
    }
    Set<Instant> passed = new HashSet<>();
    for (Verifications.Schedule test : tests.schedules()) {
      String tested = test.spec().repository();
      Instant time = test.passed();
      if (time != null
          && test.spec().vm().equals(vm)
          && (tested == null || tested.equals(repository))) {
        passed.add(time);
      }
    }
    return new BootEvidence(failed, passed);
  }

  /// The snapshots or backups that stay whatever the retention: the newest good one, and for each
  /// periodic test the newest good one from before it last passed, because the later ones are
  /// untested or have failed. One is good if it is intact and has not failed a boot test.
  ///
  /// @param history oldest first
  /// @param name returns the name of the snapshot
  /// @param intact it has all disks of its VM, without known damage
  public <T> List<T> lastGood(
      List<T> history, Function<T, String> name, Function<T, Instant> taken, Predicate<T> intact) {
    return Stream.concat(passed.stream(), Stream.of(Instant.MAX))
        .flatMap(limit ->
            history.reversed().stream()
                .filter(
                    each -> !taken.apply(each).isAfter(limit) && !failed.contains(name.apply(each)))
                .filter(intact)
                .findFirst()
                .stream())
        .toList();
  }
}
