// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.policy;

/// The operations that are subject to a pool's capability rule.
public enum Verb {
  STORAGE_SNAPSHOT("storage snapshot"),
  COMPUTE_SNAPSHOT("compute snapshot"),
  FAST_CLONE("fast clone"),
  FULL_CLONE("full clone");

  private final String words;

  Verb(String words) {
    this.words = words;
  }

  /// The operation's name in messages.
  public String words() {
    return words;
  }
}
