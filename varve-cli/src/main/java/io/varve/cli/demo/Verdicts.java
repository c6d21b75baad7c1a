// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.demo;

import java.util.ArrayList;
import java.util.List;

/// The results of the demo's checks.
final class Verdicts {
  private final Narrator narrator;
  private final List<String> bad = new ArrayList<>();
  private int good;

  Verdicts(Narrator narrator) {
    this.narrator = narrator;
  }

  /// Prints and records one result.
  void add(boolean right, String text) {
    narrator.verdict(right, text);
    if (right) {
      good++;
    } else {
      bad.add(text);
    }
  }

  int good() {
    return good;
  }

  List<String> bad() {
    return List.copyOf(bad);
  }
}
