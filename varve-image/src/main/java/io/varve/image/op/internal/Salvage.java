// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

/// Is notified of the errors that a copy skips. An unreadable sector is replaced with zeros.
@FunctionalInterface
public interface Salvage {
  void lost(StepException what);
}
