// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

/// How test guests run: emulated, unless `VARVE_TEST_KVM` is `yes`.
final class Accelerator {
  private static final boolean KVM = "yes".equals(System.getenv("VARVE_TEST_KVM"));

  /// For QEMU's `-accel`.
  static final String QEMU = KVM ? "kvm" : "tcg";

  /// The type of a libvirt domain.
  static final String LIBVIRT = KVM ? "kvm" : "qemu";

  private Accelerator() {}
}
