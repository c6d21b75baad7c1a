// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

/// An input from which fuzzing starts.
///
/// @param valid the parser must accept it; otherwise it must refuse it
public record Seed(String name, byte[] input, boolean valid) {
  public static Seed valid(String name, byte[] input) {
    return new Seed(name, input, true);
  }

  public static Seed refused(String name, byte[] input) {
    return new Seed(name, input, false);
  }
}
