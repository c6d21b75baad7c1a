// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

/// The refusal of a default method. Defaults exist so that an application's own implementation of
/// an interface, such as a test double, keeps compiling; the engine overrides all of them.
final class Unsupported {
  private Unsupported() {}

  static RefusedException by(Object implementation, String action) {
    return new RefusedException(
        ProblemCode.NOT_ALLOWED_HERE,
        implementation.getClass().getName() + " cannot " + action,
        "Override the method in that class, or use the engine that Varve.open returns.");
  }
}
