// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.util.ArrayList;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/// The daemons' last lines and the blocked threads at the time of a failure. It travels with the
/// failure as a suppressed exception.
public final class Evidence extends Exception {
  private static final long serialVersionUID = 1;

  private Evidence(String text) {
    super(text, null, false, false);
  }

  /// Describes the present moment.
  public static String collect() {
    List<String> lines = new ArrayList<>(DaemonLogs.describe());
    lines.addAll(BlockedThreads.describe());
    return String.join("\n", lines);
  }

  /// Adds the evidence to a failure, unless one of its causes has earlier evidence.
  public static <T extends Throwable> T attach(T failure) {
    if (of(failure).isEmpty()) {
      failure.addSuppressed(new Evidence(collect()));
    }
    return failure;
  }

  /// The text of the evidence that a failure or one of its causes has.
  public static Optional<String> of(Throwable failure) {
    return causes(failure).stream()
        .flatMap(cause -> Stream.of(cause.getSuppressed()))
        .filter(Evidence.class::isInstance)
        .findFirst()
        .map(Throwable::getMessage);
  }

  /// The failure and its causes, outermost first.
  public static List<Throwable> causes(Throwable failure) {
    Set<Throwable> seen = Collections.newSetFromMap(new IdentityHashMap<>());
    return Stream.iterate(failure, each -> each != null && seen.add(each), Throwable::getCause)
        .toList();
  }
}
